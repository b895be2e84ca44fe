// Computes the digests of a set's secrets. They are keyed, because viewers, logs and other members see them.

import { createHash, createHmac } from 'node:crypto';
import { Secret } from '../../../../../shared/trust/secret.ts';
import type { ProfileSet } from '../profile-set.ts';
import { isPerNode, type ListedSecret, type NodeSecrets } from '../secret-values.ts';

/** Appends a digest of the secrets to the revision. It also changes when a secret goes missing or appears. */
export function withKeyedRevision(set: ProfileSet, key: Secret): ProfileSet {
  const values = [...set.secrets].map(([name, value]) => [name, contentOf(value)]);
  return { ...set, revision: `${set.revision}-${keyed(key, { secrets: values }).slice(0, 8)}` };
}

/**
 * Returns digests with which two members find different values, even if one of them lacks some files. The caller
 * compares only the keys that both have.
 */
export function comparableDigests(secrets: ProfileSet['secrets'], key: Secret): Record<string, string> {
  const entries = [...secrets].flatMap(([name, value]): [string, unknown][] => {
    if (value instanceof Secret) return [[name, value.reveal()]];
    if (!isPerNode(value)) return [];
    return [
      [name, null],
      ...bucketsOf(value).map(([names, values]): [string, string] => [`${name}/${names}`, values]),
    ];
  });
  return Object.fromEntries(entries.map((entry) => [entry[0], keyed(key, entry)]));
}

function keyed(key: Secret, content: unknown): string {
  return createHmac('sha256', key.reveal()).update(JSON.stringify(content)).digest('hex');
}

function contentOf(secret: ListedSecret): unknown {
  if (isPerNode(secret)) return bucketsOf(secret);
  return secret instanceof Secret ? secret.reveal() : null;
}

/** A digest of some identities, and an unkeyed one of their secrets. */
type Bucket = readonly [names: string, values: string];

const bucketCount = 256;
const buckets = new WeakMap<NodeSecrets, readonly Bucket[]>();

/**
 * Groups the usable files by a hash of their names, so that a missing file hides only the values of its own group.
 * Members must compute the same groups, in the same order.
 */
function bucketsOf(secrets: NodeSecrets): readonly Bucket[] {
  const known = buckets.get(secrets);
  if (known !== undefined) return known;
  const groups = Array.from({ length: bucketCount }, (): [string, Secret][] => []);
  for (const [identity, value] of secrets.byIdentity)
    if (value instanceof Secret) groups[bucketOf(identity)]?.push([identity, value]);
  const computed = groups
    .filter((group) => group.length > 0)
    .map(
      (group): Bucket => [
        sha256(group.map(([identity]) => identity)).slice(0, 16),
        sha256(group.map(([, value]) => value.reveal())),
      ],
    );
  buckets.set(secrets, computed);
  return computed;
}

function bucketOf(identity: string): number {
  let hash = 0;
  for (let index = 0; index < identity.length; index++)
    hash = (hash * 31 + identity.charCodeAt(index)) % 65_521;
  return hash % bucketCount;
}

/** Neither an identity nor a secret can contain the separator. */
function sha256(texts: readonly string[]): string {
  return createHash('sha256').update(texts.join('\0')).digest('hex');
}
