// Caches the count of this process's nodes by health, for the status, the metrics and the problems. It counts in shards,
// so that a change of one node costs only its shard. Time and routine check-ins take effect when the count expires.

import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { SiteWatch } from '../diagnosis/site-watch.ts';
import { mergeTallies, type Tally, tally } from './tally.ts';

export interface HealthCacheOptions {
  readonly records: Pick<NodeRecords, 'get' | 'all' | 'size' | 'partitions'>;
  readonly site: Pick<SiteWatch, 'cached' | 'current' | 'expire' | 'cacheKey'>;
  readonly clock: Clock;
}

interface Shard {
  readonly identities: Identity[];
  tally?: Tally;
}

const shardSize = 200;
/** The shards that are counted without yielding to the event loop. */
const shardsPerTurn = 25;
/** Views count a fleet of up to this many nodes afresh. */
const maxSmallFleet = 2_000;
/** A TTL that grows with the fleet keeps the share of CPU time for counting constant. */
const ttl = { msPerNode: 1, maxMs: 60_000 };

export class HealthCache implements EventSink {
  readonly #options: HealthCacheOptions;
  readonly #shardOf = new Map<Identity, Shard>();
  readonly #dirty = new Set<Shard>();
  #shards: Shard[] = [];
  #total = mergeTallies([]);
  #isMerged = true;
  #key: string | undefined;
  /** Monotonic milliseconds. */
  #expiresAt = 0;

  constructor(options: HealthCacheOptions) {
    this.#options = options;
  }

  publish(event: ProvisioningEvent): void {
    if ('identity' in event) this.invalidate(event.identity);
  }

  /** Makes the next read count the node again. */
  invalidate(identity: Identity): void {
    const shard = this.#shardOf.get(identity);
    if (shard !== undefined) this.#dirty.add(shard);
    else if (this.#options.records.get(identity) !== undefined) this.#add(identity);
  }

  /** Makes the next read count all nodes again. */
  clear(): void {
    this.#key = undefined;
  }

  /** Reloads the site's state, and lets other work run during a long count. Never rejects. */
  async current(): Promise<Tally> {
    const { records, site } = this.#options;
    site.expire();
    await site.current();
    if (records.size <= maxSmallFleet) this.clear();
    this.#resetIfExpired();
    // Later changes are left to the next read, because a busy site would otherwise keep this one counting.
    const dirty = [...this.#dirty];
    for (let first = 0; first < dirty.length; first += shardsPerTurn) {
      if (first > 0) await setImmediate();
      this.#count(dirty.slice(first, first + shardsPerTurn));
    }
    return this.#merge();
  }

  /** Uses the site's cached state, and blocks during a long count. */
  currentSync(): Tally {
    this.#resetIfExpired();
    this.#count([...this.#dirty]);
    return this.#merge();
  }

  /** Like {@link currentSync}, but leaves a long count to the next other read, and returns the previous one. */
  recent(): Tally {
    this.#resetIfExpired();
    return this.#dirty.size > shardsPerTurn ? this.#total : this.currentSync();
  }

  #resetIfExpired(): void {
    const { records, site, clock } = this.#options;
    const key = `${records.partitions.length} ${site.cacheKey()}`;
    if (key === this.#key && clock.monotonic() < this.#expiresAt) return;
    this.#key = key;
    this.#expiresAt = clock.monotonic() + Math.min(ttl.maxMs, records.size * ttl.msPerNode);
    this.#shards = [];
    this.#shardOf.clear();
    this.#dirty.clear();
    for (const { identity } of records.all()) this.#add(identity);
    this.#isMerged = false;
  }

  #add(identity: Identity): void {
    let shard = this.#shards.at(-1);
    if (shard === undefined || shard.identities.length >= shardSize) {
      shard = { identities: [] };
      this.#shards.push(shard);
    }
    shard.identities.push(identity);
    this.#shardOf.set(identity, shard);
    this.#dirty.add(shard);
  }

  #merge(): Tally {
    // These shards were added during the count.
    this.#count(this.#shards.filter((shard) => shard.tally === undefined));
    if (!this.#isMerged) this.#total = mergeTallies(this.#shards.flatMap((shard) => shard.tally ?? []));
    this.#isMerged = true;
    return this.#total;
  }

  #count(shards: readonly Shard[]): void {
    const { records, site, clock } = this.#options;
    const diagnose = site.cached();
    for (const shard of shards) {
      // A concurrent read may have counted it.
      if (!this.#dirty.delete(shard)) continue;
      const found = shard.identities.flatMap((identity) => records.get(identity) ?? []);
      shard.tally = tally(found, diagnose, clock.now());
      this.#isMerged = false;
    }
  }
}
