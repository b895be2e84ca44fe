// Finds the records that exceed the event log's count or age limit.

import type { LogStore } from '../../store/log-store.js';
import { lastOf, type StoredRecord } from '../../store/record.js';

export interface RetentionLimits {
  readonly maxCount: number;
  readonly maxAgeMs: number;
}

/** A full log usually expires only a few records per write, so start with a small read. */
const initialReadSize = 16;

export class Retention {
  readonly #limits: RetentionLimits;
  readonly #store: LogStore;
  /** The oldest retained record, cached to avoid a read on every write. */
  #oldest: StoredRecord | undefined;

  constructor(store: LogStore, limits: RetentionLimits) {
    this.#store = store;
    this.#limits = limits;
  }

  /**
   * Returns the expired records, oldest first.
   *
   * @param now Unix milliseconds
   * @param max the most records to return, so that a large removal does not delay other writes
   */
  expired(now: number, max: number): readonly StoredRecord[] {
    const { removed, last } = this.#store;
    if (last === removed) return [];
    if (this.#oldest === undefined || lastOf(this.#oldest.item) <= removed) {
      this.#oldest = this.#store.read(removed + 1, 1)[0];
    }
    if (this.#oldest === undefined || !this.#isExpired(this.#oldest, now)) return [];
    const expired: StoredRecord[] = [];
    let from = removed + 1;
    for (let size = initialReadSize; expired.length < max; size *= 2) {
      const records = this.#store.read(from, Math.min(size, max - expired.length));
      for (const record of records) {
        if (!this.#isExpired(record, now)) return expired;
        expired.push(record);
        from = lastOf(record.item) + 1;
      }
      if (records.length < size) return expired;
    }
    return expired;
  }

  #isExpired({ item, at }: StoredRecord, now: number): boolean {
    const { maxCount, maxAgeMs } = this.#limits;
    return lastOf(item) <= this.#store.last - maxCount || at < now - maxAgeMs;
  }
}
