// Decides whether a key is the one that the stored secrets need.
//
// A stored value needs another key if it does not decrypt, and does not record this key's ID. Values from before 0.7.0
// record no ID, so only their decryption decides. For example, if pw was stored under key A and the file now has key B,
// pw needs another key until the file has A again, or until pw is deleted.

import { count } from '../../../../../shared/text.ts';
import type { SecretValue } from '../secret-values.ts';

/** A stored value after an attempt to decrypt it. */
export interface OpenedValue {
  readonly name: string;
  readonly value: SecretValue;
  /** Set if the value needs another key. It has that key's ID if the entry records it. */
  readonly otherKey?: { readonly id: string | undefined };
}

const maxNames = 5;

/** Counts the values that a key does and does not decrypt, without keeping them. */
export class KeyFit {
  #fitting = 0;
  readonly #names = new Set<string>();
  readonly #neededIds = new Set<string>();

  /** @param values decrypted with the key */
  static of(values: readonly OpenedValue[]): KeyFit {
    const fit = new KeyFit();
    for (const value of values) fit.add(value);
    return fit;
  }

  /** The number of values that the key decrypts. */
  get fitting(): number {
    return this.#fitting;
  }

  /** True if the store needs a key, and this one decrypts nothing in it. */
  get isForeign(): boolean {
    return this.#fitting === 0 && this.#names.size > 0;
  }

  add({ name, value, otherKey }: OpenedValue): void {
    if (!('problem' in value)) this.#fitting += 1;
    if (otherKey === undefined) return;
    this.#names.add(name);
    if (otherKey.id !== undefined) this.#neededIds.add(otherKey.id);
  }

  /**
   * Returns undefined if no value needs another key.
   *
   * @param keyId undefined if the site has no `digest_key_file`
   */
  describeMismatch(keyId: string | undefined): string | undefined {
    if (this.#names.size === 0) return undefined;
    const names = [...this.#names].sort();
    const listed = names.slice(0, maxNames).join(', ') + (names.length > maxNames ? ', ...' : '');
    const needed =
      this.#neededIds.size === 0 ? 'another key' : `key ${[...this.#neededIds].sort().join(' or ')}`;
    const found =
      keyId === undefined ? 'provisioner.yaml has no digest_key_file' : `digest_key_file has key ${keyId}`;
    return `cannot decrypt ${count(names.length, 'stored secret')} (${listed}): the store needs ${needed}, but ${found}`;
  }
}
