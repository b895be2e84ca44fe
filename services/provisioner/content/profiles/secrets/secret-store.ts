// Keeps encrypted secrets in the keyed store, under the key NAME or NAME/IDENTITY. Every write increments one counter in
// the same transaction, so a member detects any change with a single read.

import * as z from 'zod';
import { Semaphore } from '../../../../../shared/async/semaphore.ts';
import { labelOf, type SecretAddress } from '../../../../../shared/model/secret-name.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import type { KeyedStore } from '../../../state/store/keyed-store.ts';
import { type Listed, Space } from '../../../state/store/space.ts';
import { SecretCipher } from './cipher.ts';
import { StoredSecrets, type StoredValue } from './stored-secrets.ts';

const valueSchema = z.object({
  format: z.literal(1),
  by: z.string(),
  /** Unix milliseconds. */
  at: z.number(),
  /** See {@link SecretCipher}. The entry's key is the context. */
  sealed: z.string(),
  /** The ID of the key that sealed the value. Missing if a release before 0.7.0 stored it. */
  keyId: z.string().optional(),
});

/** Null marks a value that is being deleted, because only a put can increment the counter. */
export const storedSecretSchema = valueSchema.nullable();

const changeCounter = { counter: 'secret-changes', limit: Number.MAX_SAFE_INTEGER };

/** Methods reject with the store's error. */
export class SecretStore {
  readonly #store: KeyedStore;
  readonly #values: Space<z.infer<typeof storedSecretSchema>>;
  readonly #logId: () => string;
  readonly #reading = new Semaphore(1);
  #key: Secret | undefined;
  #cipher: SecretCipher | undefined;
  #last: StoredSecrets | undefined;

  /** @param fileKey the content of `digest_key_file`. Without it, every value counts as missing. */
  constructor(store: KeyedStore, fileKey: Secret | undefined, logId: () => string) {
    this.#store = store;
    this.#values = new Space(store, 'secrets', storedSecretSchema);
    this.#logId = logId;
    if (fileKey !== undefined) this.useKey(fileKey);
  }

  /** The key in use. */
  get key(): Secret | undefined {
    return this.#key;
  }

  /** Replaces the key. The next read decrypts the values that needed another one. */
  useKey(fileKey: Secret): void {
    this.#key = fileKey;
    this.#cipher = new SecretCipher(fileKey);
  }

  /** Changes with every write, and with the key. A restore turns the counter back, so the version includes the log's ID. */
  async version(): Promise<string> {
    return `${this.#logId()}/${this.#cipher?.keyId}/${await this.#store.used(changeCounter.counter)}`;
  }

  /** Returns the same object until the secrets change. */
  read(): Promise<StoredSecrets> {
    return this.#reading.use(async () => {
      // A write during the listing leaves this version outdated, so the next read repeats the listing.
      const version = await this.version();
      if (version !== this.#last?.version) this.#last = new StoredSecrets(version, await this.#list());
      return this.#last;
    });
  }

  /** @throws Error if there is no key */
  async set(address: SecretAddress, value: Secret, author: Pick<StoredValue, 'by' | 'at'>): Promise<void> {
    if (this.#cipher === undefined) throw new Error('a secret cannot be stored without digest_key_file');
    const key = keyOf(address);
    const sealed = this.#cipher.seal(value, key);
    await this.#values
      .at(key)
      .set({ format: 1, ...author, sealed, keyId: this.#cipher.keyId }, changeCounter);
  }

  async delete(address: SecretAddress): Promise<void> {
    const entry = this.#values.at(keyOf(address));
    const version = await entry.set(null, changeCounter);
    // The deletion has taken effect, and a marker that remains is harmless.
    await entry.deleteIf(version).catch(() => {});
  }

  /** Decrypts only the entries that have changed since the last read, or that it could not decrypt. */
  async #list(): Promise<StoredValue[]> {
    const values: StoredValue[] = [];
    for await (const { key, value, version } of this.#values.entries({ pageSize: 500 })) {
      if (value === null) continue;
      const known = this.#last?.find(addressOf(key));
      const isCurrent = known?.version === version && known.otherKey === undefined;
      values.push(isCurrent ? known : openStoredValue({ key, value, version }, this.#cipher));
    }
    return values;
  }
}

/**
 * Decrypts an entry of the space `secrets`.
 *
 * @param cipher undefined if the site has no `digest_key_file`
 */
export function openStoredValue(
  { key, value: entry, version }: Listed<z.infer<typeof valueSchema>>,
  cipher: SecretCipher | undefined,
): StoredValue {
  const address = addressOf(key);
  const { by = '', at = 0, sealed = '', keyId } = entry ?? {};
  const details = { ...address, by, at, version, bytes: Buffer.byteLength(sealed, 'base64') };
  const value = cipher?.open(sealed, key);
  if (value !== undefined) return { ...details, value };
  const subject = `the stored value of ${labelOf(address)}`;
  const isOfThisKey = keyId !== undefined && keyId === cipher?.keyId;
  if (entry === undefined || isOfThisKey)
    return { ...details, value: { problem: `${subject} was moved or is damaged; set the secret again` } };
  const why =
    cipher === undefined
      ? 'cannot be decrypted, because provisioner.yaml has no digest_key_file'
      : 'was encrypted with another digest_key_file, or is damaged; restore that file, or delete the value and set it again';
  return { ...details, value: { problem: `${subject} ${why}` }, otherKey: { id: keyId } };
}

function keyOf({ name, node }: SecretAddress): string {
  return node === undefined ? name : `${name}/${node}`;
}

function addressOf(key: string): SecretAddress {
  const [name = '', node] = key.split('/');
  return { name, node };
}
