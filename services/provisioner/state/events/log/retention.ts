// Finds the records that exceed the event log's count or age limit.

import type { Clock } from '../../../../../shared/async/clock.ts';
import type { LogStore } from '../../store/log-store.ts';
import { lastOf, type StoredRecord } from '../../store/record.ts';
import { RetentionClock } from './retention-clock.ts';

export interface RetentionLimits {
  readonly maxCount: number;
  readonly maxAgeMs: number;
}

/** A full log usually expires only a few records per write, so start with a small read. */
const initialReadSize = 16;

export class Retention {
  readonly #limits: RetentionLimits;
  readonly #store: LogStore;
  readonly #clock: RetentionClock;
  /** The oldest retained record, cached to avoid a read on every write. */
  #oldest: StoredRecord | undefined;

  constructor(store: LogStore, limits: RetentionLimits, clock: Clock) {
    this.#store = store;
    this.#limits = limits;
    this.#clock = new RetentionClock(clock, limits.maxAgeMs, store.read(store.last, 1)[0]?.at || undefined);
  }

  /**
   * Returns the expired records, oldest first.
   *
   * @param max the most records to return, so that a large removal does not delay other writes
   */
  expired(max: number): readonly StoredRecord[] {
    const cutoff = this.#clock.cutoff();
    const { removed, last } = this.#store;
    if (last === removed) return [];
    if (this.#oldest === undefined || lastOf(this.#oldest.item) <= removed) {
      this.#oldest = this.#store.read(removed + 1, 1)[0];
    }
    if (this.#oldest === undefined || !this.#isExpired(this.#oldest, cutoff)) return [];
    const expired: StoredRecord[] = [];
    let from = removed + 1;
    for (let size = initialReadSize; expired.length < max; size *= 2) {
      const records = this.#store.read(from, Math.min(size, max - expired.length));
      for (const record of records) {
        if (!this.#isExpired(record, cutoff)) return expired;
        expired.push(record);
        from = lastOf(record.item) + 1;
      }
      if (records.length < size) return expired;
    }
    return expired;
  }

  #isExpired({ item, at }: StoredRecord, cutoff: number): boolean {
    return lastOf(item) <= this.#store.last - this.#limits.maxCount || at < cutoff;
  }
}
