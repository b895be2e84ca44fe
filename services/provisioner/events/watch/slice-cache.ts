// Caches recently read log slices, so that watches at the same position share the read and the encoded messages.

import { LRUCache } from 'lru-cache';
import type { EventLogReader } from '../../model/log-reader.js';
import { type LogSlice, readSlice } from './log-slice.js';

const limits = { slices: 32, bytes: 1 << 20 } as const;

/** All watches of a log share one instance. It is bounded by slice count and by event bytes. */
export class SliceCache {
  readonly #log: EventLogReader;
  /** Keyed by the sequence number before the slice. Committed events never change, so entries need no invalidation. */
  readonly #cache = new LRUCache<number, LogSlice>({
    max: limits.slices,
    maxSize: limits.bytes,
    sizeCalculation: sizeOf,
  });

  constructor(log: EventLogReader) {
    this.#log = log;
  }

  /** Returns the cached slice that follows `after`, if there is one. */
  peek(after: number): LogSlice | undefined {
    return this.#cache.peek(after);
  }

  /** Returns the slice that follows `after`, calling {@link readSlice} on a cache miss. */
  read(after: number, last: number): LogSlice | undefined {
    const cached = this.peek(after);
    if (cached !== undefined) return cached;
    const slice = readSlice(this.#log, after, last);
    if (slice !== undefined) this.#cache.set(after, slice);
    return slice;
  }
}

/** Returns the size of the slice's events in bytes, but at least 1, as lru-cache requires. */
function sizeOf({ items }: LogSlice): number {
  return Math.max(
    1,
    items.reduce((sum, item) => sum + (item.kind === 'EVENT' ? item.bytes.length : 0), 0),
  );
}
