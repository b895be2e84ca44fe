// The decrypted secrets of the store at one moment.

import type { SecretAddress } from '../../../../../shared/model/secret-name.ts';
import type { ListedSecret } from '../secret-values.ts';
import { KeyFit, type OpenedValue } from './key-fit.ts';

export interface StoredValue extends SecretAddress, OpenedValue {
  readonly by: string;
  /** Unix milliseconds. */
  readonly at: number;
  /** The version of its entry. */
  readonly version: string;
  /** The size of the encrypted value. */
  readonly bytes: number;
}

export class StoredSecrets {
  readonly version: string;
  readonly values: readonly StoredValue[];
  readonly keyFit: KeyFit;
  /** By name, and then by node. */
  readonly #index = new Map<string, Map<string | undefined, StoredValue>>();
  /** The digests of a directory's worth of values are cached by the identity of this object. */
  readonly #listed = new Map<string, ListedSecret>();

  /** @param values in the order of their keys, so that all members compute the same digests */
  constructor(version: string, values: readonly StoredValue[]) {
    this.version = version;
    this.values = values;
    this.keyFit = KeyFit.of(values);
    for (const value of values)
      this.#index.getOrInsertComputed(value.name, () => new Map()).set(value.node, value);
    for (const name of this.#index.keys()) this.#listed.set(name, combine(name, this.valuesOf(name)));
  }

  get names(): string[] {
    return [...this.#index.keys()];
  }

  find({ name, node }: SecretAddress): StoredValue | undefined {
    return this.#index.get(name)?.get(node);
  }

  valuesOf(name: string): StoredValue[] {
    return [...(this.#index.get(name)?.values() ?? [])];
  }

  /** Returns the secret as templates use it, or undefined if it has no stored value. */
  secret(name: string): ListedSecret {
    return this.#listed.get(name);
  }
}

function combine(name: string, values: readonly StoredValue[]): ListedSecret {
  const shared = values.find(({ node }) => node === undefined);
  if (shared === undefined)
    return { byIdentity: new Map(values.map(({ node = '', value }) => [node, value])) };
  if (values.length === 1) return shared.value;
  // Two admins can cause this at the same moment. Falling back to the shared value could give it to the wrong nodes.
  return { problem: mixedScopeProblem(name) };
}

/** Describes a secret that has both a shared value and values for single nodes. */
export function mixedScopeProblem(name: string): string {
  return `${name} is stored both for all nodes and for single nodes; delete one of the two`;
}
