// Reads the agent package that a script carries from a release folder, and encodes it.

import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { checksumFile, type PackageName } from '../../../shared/agent/package-name.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { readPackageList } from './agent-packages.ts';
import { readSource } from './package-hash.ts';

export interface CarriedPackage {
  readonly name: PackageName;
  readonly sha256: string;
  readonly chunks: readonly Uint8Array[];
}

export const platforms = [
  'deb-amd64',
  'deb-arm64',
  'rpm-amd64',
  'rpm-arm64',
  'tar-amd64',
  'tar-arm64',
] as const;

export type Platform = (typeof platforms)[number];

export const defaultPlatform: Platform = 'deb-amd64';

/** The line between a script's commands and its package. */
export const packageMarker = '# The agent package follows.';

// The package stays in memory from its verification until it is written.
/** The package of `user-data --release`. @limit commands The command fails. */
const maxPackageBytes = 256 * 2 ** 20;

/** Base64 needs no padding for a multiple of three bytes. */
const bytesPerLine = 3 * 1024;

function platformOf({ format, architecture }: PackageName): Platform {
  return `${format}-${architecture}`;
}

/** @throws UsageError or CommandError if the folder has no intact package for the platform */
export async function readCarriedPackage(folder: string, platform: Platform): Promise<CarriedPackage> {
  const list = join(folder, checksumFile);
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory() || !existsSync(list))
    throw new UsageError(
      `--release needs a folder with the agent's packages and ${checksumFile}, and ${list} does not exist`,
    );
  const listed = await readPackageList(list);
  const chosen = listed.find(({ name }) => platformOf(name) === platform);
  if (chosen === undefined) {
    const others = listed.map(({ name }) => platformOf(name)).join(', ');
    throw new UsageError(
      `${list} lists no agent package for ${platform}; pass --platform with one of: ${others}`,
    );
  }
  const beside = join(folder, posix.basename(chosen.path));
  const below = join(folder, chosen.path);
  const path = existsSync(beside) || !existsSync(below) ? beside : below;
  const chunks: Uint8Array[] = [];
  const hash = createHash('sha256');
  await readSource(path, maxPackageBytes, (chunk) => {
    chunks.push(chunk);
    hash.update(chunk);
  });
  if (hash.digest('hex') !== chosen.sha256)
    throw new CommandError(`${path} does not match its checksum in ${checksumFile}; copy the release again`);
  return { name: chosen.name, sha256: chosen.sha256, chunks };
}

/** Yields the lines that follow a script's commands. They are not a here-document, because Bash would read that byte by byte. */
export function* packageLines({ chunks }: CarriedPackage): Generator<string> {
  yield `${packageMarker}\n`;
  let rest: Buffer = Buffer.alloc(0);
  for (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    for (; rest.length >= bytesPerLine; rest = rest.subarray(bytesPerLine))
      yield `${rest.toString('base64', 0, bytesPerLine)}\n`;
  }
  yield `${rest.toString('base64')}\n`;
}
