// Reads a site's compose file, which its operator may have edited.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { messageOf } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { CommandError } from '../command-error.ts';
import { sitePaths } from './file-table.ts';
import { ports } from './network.ts';

/** The host's `address:port` for each listener. */
export type PublishedPorts = Readonly<Record<'reports' | 'discovery' | 'provisioner', string>>;

/** Returns the addresses that a site's compose file publishes, or the defaults for ports that it does not list. */
export function readPublishedPorts(directory: string): PublishedPorts {
  const { discovery, provisioner } = readCompose(directory)?.toJS()?.services ?? {};
  const text = JSON.stringify([discovery?.ports, provisioner?.ports]);
  const find = (port: number) => {
    const [, host = '0.0.0.0', published = port] =
      new RegExp(`"(?:([^"$]+):)?(\\d+):${port}"`).exec(text) ?? [];
    return `${host}:${published}`;
  };
  return {
    reports: find(ports.reports),
    discovery: find(ports.discovery),
    provisioner: find(ports.provisioner),
  };
}

/** @throws CommandError if the file is invalid */
export function readCompose(directory: string): ReturnType<typeof parseDocument> | undefined {
  const path = join(directory, sitePaths.compose);
  if (!existsSync(path)) return undefined;
  try {
    const document = parseDocument(readTextFile(path, maxFileBytes.configuration), { merge: true });
    const [error] = document.errors;
    if (error) throw new Error(`it is not valid YAML at line ${error.linePos?.[0].line}`);
    // Only the conversion finds an undefined alias.
    document.toJS();
    return document;
  } catch (cause) {
    throw new CommandError(
      `cannot read ${path}: ${messageOf(cause)}. Correct it, because it names the site's data volume.`,
      { cause },
    );
  }
}
