// Decides whether a sighting is too old to act on, using the provisioner's monotonic clock.

import type { Clock } from '../../../../shared/async/clock.ts';

/** A node is stale once it has not been sighted for more than this many intervals. */
export const staleAfterIntervals = 2;

export class StalenessPolicy {
  readonly #clock: Clock;
  readonly #ownIntervalMs: number;
  readonly #intervals = new Map<string, number>();
  readonly #watching = new Set<string>();
  #lastSyncedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, ownIntervalMs: number) {
    this.#clock = clock;
    this.#ownIntervalMs = ownIntervalMs;
  }

  /** The longest of the configured interval and those that discovery services reported, in milliseconds. */
  get intervalMs(): number {
    return Math.max(this.#ownIntervalMs, ...this.#intervals.values());
  }

  /** Records that a discovery watch has received its snapshot. */
  synced(discovery: string, intervalMs: number): void {
    this.#intervals.set(discovery, intervalMs);
    this.#watching.add(discovery);
    this.#lastSyncedAt = this.#clock.monotonic();
  }

  /** Records that a discovery watch has ended. */
  lost(discovery: string): void {
    this.#watching.delete(discovery);
  }

  /** Records that a discovery instance no longer exists. */
  removed(discovery: string): void {
    this.#watching.delete(discovery);
    this.#intervals.delete(discovery);
  }

  /**
   * Returns true if the sighting is more than {@link staleAfterIntervals} intervals old. Always returns false while
   * no watch is connected, and for one interval after a watch syncs, because sightings may have been missed.
   *
   * @param sightedAt monotonic milliseconds
   */
  isStale(sightedAt: number): boolean {
    if (this.#watching.size === 0) return false;
    const now = this.#clock.monotonic();
    if (now - this.#lastSyncedAt < this.intervalMs) return false;
    return now - sightedAt > staleAfterIntervals * this.intervalMs;
  }
}
