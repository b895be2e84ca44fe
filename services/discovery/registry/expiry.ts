// Expires leases using one-second buckets, which avoids both per-lease timers and full scans. A renewed lease
// stays in its bucket until that bucket is due, and is then moved to a later one.

import type { Clock } from '../../../shared/async/clock.ts';

/** An item that can expire. Only {@link Expiry} writes these fields. */
export interface Expiring {
  /** Milliseconds on the Expiry's own clock, which can be paused. */
  expiresAt: number;
  bucket: number;
}

/** The bucket number of an item that is not scheduled. */
export const unscheduled = -1;

const bucketMs = 1000;

/** If the process stalls for longer than this, the excess does not count towards expiry. */
const maxStepMs = 5000;

export class Expiry<T extends Expiring> {
  readonly #clock: Clock;
  readonly #buckets = new Map<number, Set<T>>();
  #time = 0;
  #measuredAt: number;
  #lastBucket = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#measuredAt = clock.monotonic();
  }

  /** Sets the item to expire in `ms` milliseconds, replacing any earlier deadline. O(1). */
  schedule(item: T, ms: number): void {
    item.expiresAt = this.#now() + ms;
    this.#assignBucket(item);
  }

  /** Like `schedule`, but never shortens the item's remaining time. */
  extend(item: T, ms: number): void {
    if (this.#now() + ms > item.expiresAt) this.schedule(item, ms);
  }

  /** Returns the milliseconds until the item expires, negative if it is overdue. */
  remaining(item: T): number {
    return item.expiresAt - this.#now();
  }

  /** Cancels the item's expiry and drops the reference to it. */
  cancel(item: T): void {
    this.#buckets.get(item.bucket)?.delete(item);
    item.bucket = unscheduled;
  }

  /**
   * Calls `expired` for each item that is due, at most a second late. Call it about once a second. A stall of this
   * process is mostly not counted, because nodes could not report during it.
   *
   * @param paused discards the time since the last call; use it while nodes cannot get through
   */
  tick(expired: (item: T) => void, paused = false): void {
    if (!paused) this.#time = this.#now();
    this.#measuredAt = this.#clock.monotonic();
    const current = Math.floor(this.#time / bucketMs);
    while (this.#lastBucket < current) {
      this.#lastBucket++;
      const items = this.#buckets.get(this.#lastBucket);
      if (items === undefined) continue;
      this.#buckets.delete(this.#lastBucket);
      for (const item of items) this.#visit(item, expired);
    }
  }

  #visit(item: T, expired: (item: T) => void): void {
    if (item.bucket !== this.#lastBucket) return;
    item.bucket = unscheduled;
    if (item.expiresAt > this.#time) this.#assignBucket(item);
    else expired(item);
  }

  /** Puts the item in its bucket, unless it is already in an earlier one. */
  #assignBucket(item: T): void {
    const bucket = Math.max(Math.ceil(item.expiresAt / bucketMs), this.#lastBucket + 1);
    if (item.bucket !== unscheduled && item.bucket <= bucket) return;
    this.cancel(item);
    item.bucket = bucket;
    this.#buckets.getOrInsertComputed(bucket, () => new Set()).add(item);
  }

  #now(): number {
    return this.#time + Math.min(this.#clock.monotonic() - this.#measuredAt, maxStepMs);
  }
}
