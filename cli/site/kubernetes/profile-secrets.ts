// Builds the Secrets of a site's secrets_dir. A Secret has no directories, so each directory gets its own.

import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { readConfigFile } from '../../../shared/config/config-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { readSettings } from '../settings.ts';
import { SecretContent } from './secret-content.ts';

const valuesSchema = z.object({ provisioner: z.object({ secretDirectories: z.array(z.string()) }) });
const valueName = `provisioner.secretDirectories in ${sitePaths.helmValues}`;

/** Returns the Secrets by the part of their names that follows the release. @throws CommandError, ConfigError */
export function profileSecrets(site: string, warn: (message: string) => void): Map<string, SecretContent> {
  const shared = new SecretContent(site);
  const secrets = new Map([['secrets', shared]]);
  const mounted = mountedDirectories(site);
  // An empty Secret withdraws the files of a directory that was deleted.
  for (const name of mounted) secrets.set(directorySecretName(name), new SecretContent(site));
  const directory = readSettings(site, 'provisioner').get('secrets_dir');
  if (directory === undefined || !isWithin(directory, site)) return secrets;
  if (!isDirectory(directory))
    throw new CommandError(`secrets_dir ${directory} is not a directory. Create it, even if it stays empty.`);

  for (const name of usableNames(directory, warn)) {
    const path = join(directory, name);
    if (!isDirectory(path)) {
      if (mounted.includes(name))
        throw new CommandError(`${path} is not a directory, but ${valueName} lists it`);
      shared.add(name, path);
      continue;
    }
    if (!mounted.includes(name))
      warn(`no pod mounts ${path}; add ${name} to ${valueName}, and run "helm upgrade"`);
    const secret = new SecretContent(site);
    for (const node of usableNames(path, warn)) secret.add(node, join(path, node));
    secrets.set(directorySecretName(name), secret);
  }
  return secrets;
}

/** The chart's `slipway.directorySecret` has the same rule. */
function directorySecretName(directory: string): string {
  return `secrets-${createHash('sha256').update(directory).digest('hex').slice(0, 10)}`;
}

/** Leaves the validation of the values to Helm. */
function mountedDirectories(site: string): string[] {
  const { settings } = readConfigFile({ path: join(site, sitePaths.helmValues), namedBy: undefined });
  return valuesSchema.safeParse(settings).data?.provisioner.secretDirectories ?? [];
}

/** Skips hidden files, and other names that no secret can have, such as an editor's `NAME~`. */
function usableNames(directory: string, warn: (message: string) => void): string[] {
  const names: string[] = [];
  for (const name of readdirSync(directory).sort()) {
    if (/^\w[\w.-]*$/.test(name)) names.push(name);
    else if (!name.startsWith('.'))
      warn(`${join(directory, name)} is left out: no secret can have that name`);
  }
  return names;
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;
}
