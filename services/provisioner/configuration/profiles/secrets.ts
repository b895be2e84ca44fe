// Reads the secrets of a profile set, one from each file, and adds them to its revision.

import { createHmac } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { Secret } from '../../../../shared/trust/secret.js';
import { ProfileError } from '../../model/profile.js';
import type { ProfileFiles } from './files.js';
import type { ProfileSet } from './profile-set.js';

const unusable: readonly (readonly [RegExp, string])[] = [
  [/^\s*$/, 'is empty'],
  [/[^\P{Cc}\t\n]/u, 'contains a control character; store a binary secret in base64'],
  [
    /ENC\[AES256_GCM,|^\$ANSIBLE_VAULT;|^-----BEGIN AGE ENCRYPTED FILE/,
    'is still encrypted; decrypt it into secrets_dir',
  ],
  [/^<no value>$/, 'has the placeholder that Vault Agent writes for a missing field; correct its template'],
];

/**
 * Returns a file's text without the line breaks at its end.
 *
 * @param name relative to the profiles file
 * @throws ProfileError, which never quotes the content
 */
export async function readSecret(
  files: ProfileFiles,
  name: string,
  warn: (warning: string) => void,
): Promise<Secret> {
  const text = (await files.readText(name, 'secret')).replace(/(?<!\n)\n+$/, '');
  const [, problem] = unusable.find(([pattern]) => pattern.test(text)) ?? [];
  if (problem !== undefined) throw new ProfileError(`${name} ${problem}`);
  if (/^[\s\p{Cf}]|[\s\p{Cf}]$/u.test(text))
    warn(
      `${name} starts or ends with white space or an invisible character, which counts as part of the secret`,
    );
  return new Secret(text);
}

/** Returns false if the directory is missing, unreadable, or has only hidden files such as .gitignore. */
export async function hasSecretFiles(directory: string): Promise<boolean> {
  return (await readdir(directory).catch(() => [])).some((name) => !name.startsWith('.'));
}

/** Appends a digest of the secrets to the revision. It is keyed, because viewers and logs show the revision. */
export function withKeyedRevision(set: ProfileSet, key: Secret): ProfileSet {
  const values = [...set.secrets].map(([name, value]) => [name, value?.reveal()]);
  const digest = createHmac('sha256', key.reveal())
    .update(JSON.stringify({ secrets: values }))
    .digest('hex');
  return { ...set, revision: `${set.revision}-${digest.slice(0, 8)}` };
}
