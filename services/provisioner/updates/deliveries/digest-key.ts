// Provides the secret key of the deliveries' digests, from `digest_key_file` or from the keyed store.

import { randomBytes } from 'node:crypto';
import * as z from 'zod';
import { ConfigError } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../../shared/files/text-file.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, siteEntry } from '../../state/store/space.ts';

const minKeyLength = 32;

/** Reads the key without surrounding whitespace. @throws Error, or a file system error */
export function readDigestKey(path: string): Secret {
  const key = readTextFile(path, maxFileBytes.credential, { secret: true }).trim();
  if (key.length >= minKeyLength) return new Secret(key);
  throw new Error(`expected at least ${minKeyLength} random characters`);
}

/** Like {@link readDigestKey}, for the setting. @throws ConfigError */
export function readDigestKeyFile(path: string): Secret {
  try {
    return readDigestKey(path);
  } catch (cause) {
    const advice =
      'If the site had a key, take the file from a backup, because the stored secrets need it. Otherwise, or if it is lost for good, write the output of "openssl rand -hex 32" to the file';
    const problem = {
      path: 'digest_key_file',
      message: `${path} cannot be used: ${messageOf(cause)}. ${advice}`,
    };
    throw new ConfigError('the configuration of provisioner', [problem], { cause });
  }
}

/** Deletes the store's key, which a site with `digest_key_file` no longer uses. @throws the store's error */
export function deleteStoredDigestKey(store: KeyedStore): Promise<void> {
  return keyEntry(store).delete();
}

/** Returns the store's key, and creates it if it is missing or invalid. @throws the store's error */
export async function storedDigestKey(store: KeyedStore): Promise<Secret> {
  const created = randomBytes(32).toString('hex');
  return new Secret((await keyEntry(store).update((current) => current ?? created)) ?? created);
}

function keyEntry(store: KeyedStore): Entry<string | null> {
  return siteEntry<string | null>(store, 'digest-key', z.string(), null);
}
