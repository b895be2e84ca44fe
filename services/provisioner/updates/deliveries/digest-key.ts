// Provides the secret key of the deliveries' digests, from `digest_key_file` or from the keyed store.

import { randomBytes } from 'node:crypto';
import { ConfigError } from '../../../../shared/config-error.js';
import { messageOf } from '../../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../../shared/files/text-file.js';
import { Secret } from '../../../../shared/trust/secret.js';
import type { KeyedStore } from '../../state/store/keyed-store.js';

const space = 'site';
const name = 'digest-key';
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
export async function deleteStoredDigestKey(store: KeyedStore): Promise<void> {
  const entry = await store.get(space, name);
  if (entry !== undefined) await store.delete(space, name, entry.version);
}

/** Returns the store's key, and creates it if it is missing or invalid. @throws the store's error */
export async function storedDigestKey(store: KeyedStore): Promise<Secret> {
  for (;;) {
    const entry = await store.get(space, name);
    if (typeof entry?.value === 'string') return new Secret(entry.value);
    await store.put(space, name, randomBytes(32).toString('hex'), { ifVersion: entry?.version ?? null });
  }
}
