// Digests the parts of a profile set that one node's reply depends on.

import { hash } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { ProfileSet } from './profile-set.ts';
import { digestOfLookup } from './rows.ts';
import { type SecretValue, valueFor } from './secret-values.ts';

/** The {@link ProfileReads} of the node's last evaluation. */
export interface UsedParts {
  readonly profile?: string | undefined;
  readonly lookups?: readonly string[] | undefined;
}

interface ProfileEntry {
  /** Covers the profile, and the conditions of the profiles before it. */
  readonly digest: string;
  readonly secrets: readonly string[];
}

const secretDigests = new WeakMap<Secret, string>();

export class ProfileDigests {
  readonly #set: ProfileSet;
  /** The key is undefined for the nodes that match no profile. */
  readonly #profiles = new Map<string | undefined, ProfileEntry>();

  constructor(set: ProfileSet) {
    const { profiles, data, whyNone } = set;
    this.#set = set;
    let conditions = digestOf([whyNone !== undefined, data?.columns, [...(data?.types ?? [])]]);
    for (const { settings, digest } of profiles) {
      this.#profiles.set(settings.name, {
        digest: digestOf([conditions, digest]),
        secrets: settings.secrets ?? [],
      });
      conditions = digestOf([conditions, settings.match]);
    }
    this.#profiles.set(undefined, { digest: conditions, secrets: [] });
  }

  /**
   * Returns JSON data that is equal for two sets only if they give the node the same reply. It has unkeyed digests of
   * secrets, so it must not be stored.
   */
  of(identity: Identity, { profile, lookups = [] }: UsedParts): unknown {
    const { data, secrets } = this.#set;
    const entry = this.#profiles.get(profile);
    return [
      entry?.digest,
      entry?.secrets.map((name) => digestOfSecret(valueFor(secrets.get(name), identity))),
      data?.rows.get(identity)?.cells,
      data === undefined ? [] : lookups.map((lookup) => digestOfLookup(data, lookup)),
    ];
  }
}

function digestOfSecret(value: SecretValue | undefined): string | undefined {
  if (!(value instanceof Secret)) return value?.problem;
  return secretDigests.getOrInsertComputed(value, () => digestOf(value.reveal()));
}

function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value), 'base64url');
}
