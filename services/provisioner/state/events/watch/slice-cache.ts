// Caches recently read log slices, so that watches at the same position share the read and the encoded messages.

import { LRUCache } from 'lru-cache';
import type { EventLogReader } from '../../../model/log-reader.ts';
import { type LogSlice, readSlice } from './log-slice.ts';

const limits = { slices: 32, bytes: 1 << 20 } as const;

/** All watches of a log share one instance. It is bounded by slice count and by event bytes. */
export class SliceCache {
  readonly #log: EventLogReader;
  /** Keyed by the sequence number before the slice. Entries stay valid until the log is replaced. */
  readonly #cache = new LRUCache<number, LogSlice>({
    max: limits.slices,
    maxSize: limits.bytes,
    sizeCalculation: sizeOf,
  });
  /** Reads in progress, with the same keys. */
  readonly #reading = new Map<number, Promise<LogSlice | undefined>>();
  #logId: string;

  constructor(log: EventLogReader) {
    this.#log = log;
    this.#logId = log.logId;
  }

  /** Returns the cached slice that follows `after`, if there is one. */
  peek(after: number): LogSlice | undefined {
    if (this.#logId !== this.#log.logId) {
      this.#logId = this.#log.logId;
      this.#cache.clear();
      this.#reading.clear();
    }
    return this.#cache.peek(after);
  }

  /** Returns the slice that follows `after`, calling {@link readSlice} on a cache miss. */
  async read(after: number, last: number): Promise<LogSlice | undefined> {
    const shared = this.peek(after) ?? this.#reading.get(after);
    if (shared !== undefined) return shared;
    const logId = this.#logId;
    const reading = readSlice(this.#log, after, last);
    this.#reading.set(after, reading);
    try {
      const slice = await reading;
      if (slice !== undefined && logId === this.#log.logId) this.#cache.set(after, slice);
      return slice;
    } finally {
      if (this.#reading.get(after) === reading) this.#reading.delete(after);
    }
  }
}

/** Returns the size of the slice's events in bytes, but at least 1, as lru-cache requires. */
function sizeOf({ items }: LogSlice): number {
  return Math.max(
    1,
    items.reduce((sum, item) => sum + (item.kind === 'EVENT' ? item.bytes.length : 0), 0),
  );
}
