// The passages that were read last. Watches that keep up stand at the same places: they share what is read there, and
// by that how it is written.

import { LRUCache } from 'lru-cache';
import type { EventLogReader } from '../../model/log-reader.js';
import { type Passage, readPassage } from './log-slice.js';

/** What is kept: passages, and bytes of their events. */
const bounds = { passages: 32, bytes: 1 << 20 } as const;

/** One for all watches of a log: bounded in passages and in bytes. */
export class RecentPassages {
  readonly #log: EventLogReader;
  /** By the place that they follow, oldest first. What was committed does not change, so they stay true. */
  readonly #kept = new LRUCache<number, Passage>({
    max: bounds.passages,
    maxSize: bounds.bytes,
    sizeCalculation: sizeOf,
  });

  constructor(log: EventLogReader) {
    this.#log = log;
  }

  /** @returns what follows a place, where it was read a moment ago: nothing else is to be read for it */
  kept(place: number): Passage | undefined {
    return this.#kept.peek(place);
  }

  /** @returns what follows a place, as readPassage has it */
  between(place: number, last: number): Passage | undefined {
    const kept = this.kept(place);
    if (kept !== undefined) return kept;
    const passage = readPassage(this.#log, place, last);
    if (passage !== undefined) this.#kept.set(place, passage);
    return passage;
  }
}

/** Returns the size of the passage's events in bytes, but at least 1, as lru-cache requires. */
function sizeOf({ items }: Passage): number {
  return Math.max(
    1,
    items.reduce((sum, item) => sum + (item.kind === 'EVENT' ? item.bytes.length : 0), 0),
  );
}
