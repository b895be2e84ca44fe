// Finds the values of the secrets that a node was sent, although the store has none of them in a delivery.
//
// A delivery has the names of its secrets, and one keyed digest of all their values. The site's current values are the
// delivered ones if they give that digest. This process also caches the values that it has sent, which covers a rotation.

import { LRUCache } from 'lru-cache';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { NamedSecret } from '../../../../shared/model/node-files.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import { valueFor } from '../../content/profiles/secret-values.ts';
import type { Delivery, RecalledSecrets } from '../../model/delivery.ts';
import { keyedDigest } from './digests.ts';

export type SiteValues = Pick<ProfileSet, 'revision' | 'secrets'>;

/** By their digest, oldest first. */
type SentLists = ReadonlyMap<string, readonly NamedSecret[]>;

/**
 * The latest sets of one node's secret values that the provisioner caches for masking.
 * @limit agent The oldest is evicted. A failure that the agent has not masked may keep only its summary.
 */
const listsPerNode = 4;
// Nodes share most values, so the cache holds far less than this.
/**
 * The characters of all nodes' secret values that the provisioner caches for masking.
 * @limit agent The least recently used node's values are evicted. A failure that the agent has not masked may keep only
 * its summary.
 */
const maxCachedLength = 256 * 2 ** 20;
const entryOverhead = 200;
// Three deliveries must fit in one value of the keyed store.
/**
 * The characters of the names of one node's secrets that the provisioner stores for masking.
 * @limit agent A failure that the agent has not masked may keep only its summary.
 */
const maxNamesLength = 4_096;
/** Limits the cost of masking all the site's values, for a delivery that does not name its own. */
const maxSiteLength = 2 ** 20;

export class DeliveredSecrets {
  readonly #sent = new LRUCache<Identity, SentLists>({
    maxSize: maxCachedLength,
    sizeCalculation: (lists) => entryOverhead + lengthOf([...lists.values()].flat()),
  });

  /** Caches the values, and returns their description for the delivery. */
  describe(key: Secret, identity: Identity, secrets: readonly NamedSecret[]): Delivery['secrets'] {
    const digest = digestOf(key, identity, secrets);
    const earlier = [...(this.#sent.get(identity) ?? [])].filter(([each]) => each !== digest);
    this.#sent.set(identity, new Map([...earlier, [digest, secrets] as const].slice(-listsPerNode)));
    const names = secrets.map(({ name }) => name);
    return { digest, names: JSON.stringify(names).length <= maxNamesLength ? names : undefined };
  }

  /**
   * Returns the values of the deliveries that can be found, and any others that this process has sent to the node.
   *
   * @param site undefined if the site has no profiles
   */
  recall(
    key: Secret,
    identity: Identity,
    deliveries: readonly Delivery[],
    site: SiteValues | undefined,
  ): RecalledSecrets {
    const sent: SentLists = this.#sent.get(identity) ?? new Map();
    const found = deliveries
      .filter(({ hasSecrets }) => hasSecrets)
      .map(
        (each) => sent.get(each.secrets?.digest ?? '') ?? (site && currentValues(key, identity, each, site)),
      );
    const values = [...sent.values(), ...found].flatMap((list) => list ?? []);
    return {
      values: [...new Set(values.map(({ value }) => value))],
      isComplete: !found.includes(undefined),
    };
  }
}

/** Returns undefined if the site no longer has all the delivery's values. */
function currentValues(
  key: Secret,
  identity: Identity,
  { secrets, revision }: Delivery,
  site: SiteValues,
): NamedSecret[] | undefined {
  if (secrets?.names !== undefined) {
    const values = valuesOf(secrets.names, identity, site);
    return digestOf(key, identity, values) === secrets.digest ? values : undefined;
  }
  // An older release stored only the revision, which ends with a digest of all the site's secrets.
  const suffixOf = (each: string) => each.slice(withoutSecrets(each).length);
  if (suffixOf(revision) === '' || suffixOf(revision) !== suffixOf(site.revision)) return undefined;
  const all = valuesOf([...site.secrets.keys()], identity, site);
  return lengthOf(all) <= maxSiteLength ? all : undefined;
}

function valuesOf(names: readonly string[], identity: Identity, site: SiteValues): NamedSecret[] {
  return names.flatMap((name) => {
    const value = valueFor(site.secrets.get(name), identity);
    return value instanceof Secret ? { name, value } : [];
  });
}

/** As with the digest of a file, testing a guess needs the key. The guess must also have all the values right. */
function digestOf(key: Secret, identity: Identity, secrets: readonly NamedSecret[]): string {
  const pairs = secrets.map(({ name, value }) => [name, value.reveal()]);
  return keyedDigest(key.reveal(), ['secrets', identity, pairs]);
}

function lengthOf(secrets: readonly NamedSecret[]): number {
  return secrets.reduce((sum, { value }) => sum + entryOverhead + value.reveal().length, 0);
}
