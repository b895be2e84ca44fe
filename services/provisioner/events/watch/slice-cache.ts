// The passages that were read last. Watches that keep up stand at the same places: they share what is read there, and
// by that how it is written.

import { LRUCache } from 'lru-cache';
import type { EventLogReader } from '../../model/log-reader.js';
import { type LogSlice, readSlice } from './log-slice.js';

/** What is kept: passages, and bytes of their events. */
const limits = { slices: 32, bytes: 1 << 20 } as const;

/** One for all watches of a log: bounded in passages and in bytes. */
export class SliceCache {
  readonly #log: EventLogReader;
  /** By the place that they follow, oldest first. What was committed does not change, so they stay true. */
  readonly #cache = new LRUCache<number, LogSlice>({
    max: limits.slices,
    maxSize: limits.bytes,
    sizeCalculation: sizeOf,
  });

  constructor(log: EventLogReader) {
    this.#log = log;
  }

  /** @returns what follows a place, where it was read a moment ago: nothing else is to be read for it */
  peek(after: number): LogSlice | undefined {
    return this.#cache.peek(after);
  }

  /** @returns what follows a place, as readPassage has it */
  read(after: number, last: number): LogSlice | undefined {
    const cached = this.peek(after);
    if (cached !== undefined) return cached;
    const slice = readSlice(this.#log, after, last);
    if (slice !== undefined) this.#cache.set(after, slice);
    return slice;
  }
}

/** Returns the size of the passage's events in bytes, but at least 1, as lru-cache requires. */
function sizeOf({ items }: LogSlice): number {
  return Math.max(
    1,
    items.reduce((sum, item) => sum + (item.kind === 'EVENT' ? item.bytes.length : 0), 0),
  );
}
