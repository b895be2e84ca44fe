// Provides the secret key of the deliveries' digests, from `digest_key_file` or from the keyed store.

import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { ConfigError } from '../../../../shared/config-error.js';
import { messageOf } from '../../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../../shared/files/text-file.js';
import { Secret } from '../../../../shared/trust/secret.js';
import type { KeyedStore } from '../../state/store/keyed-store.js';
import { type Entry, siteEntry } from '../../state/store/space.js';

const minKeyLength = 32;

/** Reads the key without surrounding whitespace. @throws ConfigError */
export function readDigestKeyFile(path: string): Secret {
  try {
    const key = readTextFile(path, maxFileBytes.credential, { secret: true }).trim();
    if (key.length >= minKeyLength) return new Secret(key);
    throw new Error(`expected at least ${minKeyLength} random characters, as from "openssl rand -hex 32"`);
  } catch (cause) {
    const problem = { path: 'digest_key_file', message: `${path} cannot be used: ${messageOf(cause)}` };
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
