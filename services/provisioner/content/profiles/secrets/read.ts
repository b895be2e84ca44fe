// Reads secrets_dir once, for the commands that check the profiles, back them up or store a secret.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import { parseIdentity } from '../../../../../shared/model/identity.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { ProfileError } from '../../../model/profile.ts';
import { DirectoryError, type ProfileFiles } from '../files.ts';
import {
  isNodeFile,
  maxConcurrentReads,
  type NodeSecrets,
  nodeFilesAmong,
  parseSecret,
  secretWarning,
} from '../secret-values.ts';

type Warn = (warning: string) => void;

/** For one directory. */
const maxMessages = 10;

/**
 * Reads a file, or each node's file in a directory.
 *
 * @param name relative to the profiles file
 * @throws ProfileError, which never quotes the content
 */
export async function readSecret(
  files: ProfileFiles,
  name: string,
  warn: Warn,
): Promise<Secret | NodeSecrets> {
  try {
    return await readValue(files, name, warn);
  } catch (error) {
    if (!(error instanceof ProfileError && error.cause instanceof DirectoryError)) throw error;
    // The reader may have opened another path than it was given, as it does on the host of a container.
    const entries = await readdir(error.cause.path).catch((cause: unknown) => {
      throw new ProfileError(`${name} cannot be listed: ${messageOf(cause)}`, { cause });
    });
    return await readNodeSecrets(files, name, entries.sort(), warn);
  }
}

/** Returns false if the directory is missing, unreadable, or has only hidden files such as .gitignore. */
export async function hasSecretFiles(directory: string): Promise<boolean> {
  return (await readdir(directory).catch(() => [])).some((name) => !name.startsWith('.'));
}

/** Returns true if the directory has a file of this name, usable or not, or a directory with any node's file. */
export async function hasSecretFile(directory: string | undefined, name: string): Promise<boolean> {
  if (directory === undefined) return false;
  const path = join(directory, name);
  const stats = await stat(path).catch(() => undefined);
  if (!stats?.isDirectory()) return stats !== undefined;
  return (await readdir(path).catch(() => [])).some(isNodeFile);
}

async function readValue(files: ProfileFiles, name: string, warn: Warn): Promise<Secret> {
  const secret = parseSecret(name, await files.readText(name, 'secret'));
  const warning = secretWarning(name, secret);
  if (warning !== undefined) warn(warning);
  return secret;
}

/** Continues after a failure, because the reader's caller may record the files. */
async function readNodeSecrets(
  files: ProfileFiles,
  directory: string,
  entries: readonly string[],
  warn: Warn,
): Promise<NodeSecrets> {
  const byIdentity = new Map<string, Secret>();
  const problems: string[] = [];
  const warnings = entries
    .filter((entry) => (parseIdentity(entry) ?? entry) !== entry)
    .map((entry) => `${join(directory, entry)} is ignored; write its name in lower case`);
  const read = async (identity: string) => {
    try {
      byIdentity.set(
        identity,
        await readValue(files, join(directory, identity), (each) => warnings.push(each)),
      );
    } catch (error) {
      if (!(error instanceof ProfileError)) throw error;
      problems.push(error.message);
    }
  };
  const identities = nodeFilesAmong(directory, entries);
  for (let start = 0; start < identities.length; start += maxConcurrentReads)
    await Promise.all(identities.slice(start, start + maxConcurrentReads).map(read));
  for (const warning of warnings.sort().slice(0, maxMessages)) warn(warning);
  if (problems.length === 0) return { directory, byIdentity };
  const more = problems.length > maxMessages ? `; and ${problems.length - maxMessages} more` : '';
  throw new ProfileError(problems.sort().slice(0, maxMessages).join('; ') + more);
}
