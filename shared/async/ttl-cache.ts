// A size-bounded cache whose entries expire by the injected clock. It evicts the least recently written entry first.

import { LRUCache } from 'lru-cache';
import type { Clock, Timer } from './clock.ts';

export interface TtlCacheOptions<K> {
  /** At least 1. */
  readonly maxEntries: number;
  /** Measured from the last write. Reads do not extend it. */
  readonly ttlMs: number;
  /** Called when an entry's TTL ends. If it returns true, the entry gets another TTL. Eviction ignores it. */
  readonly renew?: (key: K) => boolean;
}

interface Entry<V> {
  readonly value: V;
  /** Monotonic milliseconds. */
  readonly expiresAt: number;
}

/** Batches purges when entries expire in quick succession. */
const minPurgeDelayMs = 1_000;

/**
 * Expiry is tracked here because lru-cache treats a TTL of 0 as infinite and purges with one real timer per entry.
 * Write order is also expiry order, so a single timer for the oldest entry is enough.
 */
export class TtlCache<K extends string | number, V> {
  readonly #clock: Clock;
  readonly #options: TtlCacheOptions<K>;
  readonly #entries: LRUCache<K, Entry<V>>;
  #purgeTimer: Timer | undefined;

  constructor(clock: Clock, options: TtlCacheOptions<K>) {
    this.#clock = clock;
    this.#options = options;
    // Unlike `max`, `maxSize` does not preallocate.
    this.#entries = new LRUCache({ maxSize: options.maxEntries, sizeCalculation: () => 1 });
  }

  /** The number of entries in memory, which includes expired ones for up to a second. */
  get size(): number {
    return this.#entries.size;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.peek(key);
    if (entry === undefined) return undefined;
    if (entry.expiresAt > this.#clock.monotonic()) return entry.value;
    this.#expire(key, entry);
    return this.#entries.peek(key)?.value;
  }

  set(key: K, value: V): void {
    const { ttlMs } = this.#options;
    this.#entries.set(key, { value, expiresAt: this.#clock.monotonic() + ttlMs });
    if (this.#purgeTimer === undefined) this.#schedulePurge(ttlMs);
  }

  delete(key: K): void {
    this.#entries.delete(key);
  }

  /** Deletes the matching entries. Takes linear time. */
  deleteIf(matches: (key: K, value: V) => boolean): void {
    for (const [key, { value }] of [...this.#entries.entries()]) {
      if (matches(key, value)) this.#entries.delete(key);
    }
  }

  /** Yields the values, oldest first. The cache may change during iteration; keys added meanwhile are skipped. */
  *values(): Generator<V> {
    for (const key of [...this.#entries.rkeys()]) {
      const value = this.get(key);
      if (value !== undefined) yield value;
    }
  }

  /** Cancels the purge timer until the next write. Entries remain readable. */
  stopPurging(): void {
    this.#purgeTimer?.cancel();
    this.#purgeTimer = undefined;
  }

  #expire(key: K, { value }: Entry<V>): void {
    if (this.#options.renew?.(key)) this.set(key, value);
    else this.#entries.delete(key);
  }

  #schedulePurge(delayMs: number): void {
    this.#purgeTimer = this.#clock.setTimer(Math.max(delayMs, minPurgeDelayMs), () => this.#purge());
  }

  #purge(): void {
    const now = this.#clock.monotonic();
    for (let left = this.size; left > 0; left--) {
      const [key] = this.#entries.rkeys();
      const entry = key === undefined ? undefined : this.#entries.peek(key);
      if (key === undefined || entry === undefined || entry.expiresAt > now) break;
      this.#expire(key, entry);
    }
    const [oldest] = this.#entries.rvalues();
    if (oldest === undefined) this.#purgeTimer = undefined;
    else this.#schedulePurge(oldest.expiresAt - now);
  }
}
