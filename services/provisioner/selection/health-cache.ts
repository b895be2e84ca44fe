// Caches the count of this process's nodes by health, for the status, the metrics and the problems. It counts in shards,
// so that a change of one node costs only its shard. Time and routine check-ins take effect when the count expires.

import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../shared/async/clock.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { SiteWatch } from '../diagnosis/site-watch.js';
import type { NodeRecords } from '../history/records/node-records.js';
import type { EventSink, ProvisioningEvent } from '../model/event.js';
import { mergeTallies, type Tally, tally } from './tally.js';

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
/** The shards that are counted without yielding to the event loop. 100,000 nodes take half a second. */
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
    while (this.#needsLongCount()) {
      this.#count([...this.#dirty].slice(0, shardsPerTurn));
      await setImmediate();
    }
    return this.#finish();
  }

  /** Uses the site's cached state, and blocks during a long count. */
  currentSync(): Tally {
    this.#resetIfExpired();
    return this.#finish();
  }

  /** Like {@link currentSync}, but leaves a long count to the next other read, and returns the previous one. */
  recent(): Tally {
    return this.#needsLongCount() ? this.#total : this.#finish();
  }

  #needsLongCount(): boolean {
    this.#resetIfExpired();
    return this.#dirty.size > shardsPerTurn;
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
    if (this.#shards.length === 0) this.#total = mergeTallies([]);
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

  #finish(): Tally {
    if (this.#dirty.size === 0) return this.#total;
    this.#count([...this.#dirty]);
    this.#total = mergeTallies(this.#shards.flatMap((shard) => shard.tally ?? []));
    return this.#total;
  }

  #count(shards: readonly Shard[]): void {
    const { records, site, clock } = this.#options;
    const diagnose = site.cached();
    for (const shard of shards) {
      const found = shard.identities.flatMap((identity) => records.get(identity) ?? []);
      shard.tally = tally(found, diagnose, clock.now());
      this.#dirty.delete(shard);
    }
  }
}
