// Reads the public part of the machine's SSH host key.

import { join, resolve } from 'node:path';
import { RefusedError } from '../../../shared/agent/core/refusal.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { readTextFileAsync } from '../../../shared/files/text-file.ts';
import { formatSshKey, hostKeyNames, parseSshKey } from '../../../shared/trust/ssh.ts';
import { type Directories, WritePolicy } from './write-policy.ts';

const maxKeyBytes = 16 * 1024;

/**
 * Returns the preferred key's line, without its comment. The write policy applies, because the certificate goes beside it.
 *
 * @throws RefusedError if the directory is not allowed or has no valid key
 */
export async function readSshHostKey(
  directory: string,
  directories: Directories,
  only?: string,
): Promise<string> {
  try {
    const folder = new WritePolicy(directories).resolve(resolve(directories.config_dir, directory));
    for (const name of only === undefined ? hostKeyNames : [only]) {
      const path = join(folder, `${name}.pub`);
      const text = await readTextFileAsync(path, maxKeyBytes, { regularOnly: true }).catch(
        (cause: unknown) => {
          if (errorCode(cause) !== 'ENOENT')
            throw new Error(`${path} cannot be read: ${messageOf(cause)}`, { cause });
        },
      );
      if (text === undefined) continue;
      const key = parseSshKey(text);
      if (key === undefined) throw new Error(`${path} is not an SSH public key`);
      return formatSshKey(key);
    }
    if (only !== undefined)
      throw new Error(
        `${folder} has no ${only}.pub; create it, or run slipway update to certify another key`,
      );
    throw new Error(`${folder} has no SSH host key; create one with ssh-keygen -A`);
  } catch (error) {
    const violations = [{ field: 'ssh_directory', description: messageOf(error) }];
    throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
  }
}
