// Describes the site's secrets without their values.

import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import { hasAction } from '../../content/profiles/schema.ts';
import { firstProblemOf, isPerNode, problemOf } from '../../content/profiles/secret-values.ts';
import type { StoredSecrets, StoredValue } from '../../content/profiles/secrets/stored-secrets.ts';

export interface SecretSummary {
  readonly name: string;
  /** Set if the summary is of one node's value. */
  readonly node?: string | undefined;
  /** The number of nodes with a value of their own. */
  readonly nodes: number;
  /** Set if the secret is stored. */
  readonly latest: Pick<StoredValue, 'by' | 'at'> | undefined;
  readonly profiles: string[];
  readonly problem: string | undefined;
}

/** Returns the names of the profiles whose templates can use a secret. */
export function profilesListing({ profiles }: ProfileSet, name: string): string[] {
  return profiles
    .filter(({ settings }) => !hasAction(settings) && settings.secrets?.includes(name))
    .map(({ settings }) => settings.name);
}

/** Covers the secrets that are stored or listed, ordered by name. */
export function summariseSecrets(set: ProfileSet, stored: StoredSecrets): SecretSummary[] {
  const names = new Set([...stored.names, ...set.secrets.keys()]);
  return [...names].sort().map((name) => summarise(set, stored, name));
}

/** Returns a summary for each node's stored value, ordered by node, or else that of the whole secret if it exists. */
export function summariseValues(set: ProfileSet, stored: StoredSecrets, name: string): SecretSummary[] {
  const values = stored.valuesOf(name);
  if (values.length === 0 && !set.secrets.has(name)) return [];
  if (values.every(({ node }) => node === undefined)) return [summarise(set, stored, name)];
  const conflict = problemOf(set.secrets.get(name) ?? stored.secret(name));
  return values.map(({ node, value, by, at }) => ({
    name,
    node,
    nodes: 0,
    latest: { by, at },
    profiles: [],
    problem: conflict ?? problemOf(value),
  }));
}

function summarise(set: ProfileSet, stored: StoredSecrets, name: string): SecretSummary {
  const secret = set.secrets.get(name) ?? stored.secret(name);
  const values = stored.valuesOf(name);
  const [newest] = values.toSorted((one, other) => other.at - one.at);
  const storedNodes = values.filter(({ node }) => node !== undefined).length;
  return {
    name,
    nodes: isPerNode(secret) ? secret.byIdentity.size : storedNodes,
    latest: newest && { by: newest.by, at: newest.at },
    profiles: profilesListing(set, name),
    problem: firstProblemOf(secret),
  };
}
