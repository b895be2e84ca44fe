// The newest values by their revisions, in blocks, of which the older ones can be compressed. Who reads them, and waits
// for more, is memory-log.ts's matter.

import { blockSize, Compressed } from '../compression/compressed.js';

/** So many of the newest blocks are never compressed: readers that keep up are there. */
const recentBlocks = 16;

export class Ring<T> {
  readonly #capacity: number;
  /** By their numbers, which count from 0. */
  readonly #blocks = new Map<number, T[] | Compressed<T[]>>();
  #newest: T[] = [];
  /** Number of the block that follows the last one that was compressed, or passed over. */
  #nextToCompress = 0;
  #last = 0;

  /** @param capacity the values that are kept, at least 1 */
  constructor(capacity: number) {
    if (!Number.isInteger(capacity) || capacity < 1) throw new RangeError(`capacity ${capacity}`);
    this.#capacity = capacity;
  }

  /** Revision of the oldest value that is kept; 1 where there is none yet. */
  get first(): number {
    return Math.max(1, this.#last - this.#capacity + 1);
  }

  /** Revision of the newest value; 0 where there is none yet. */
  get last(): number {
    return this.#last;
  }

  /** In constant time. */
  append(value: T): void {
    if (this.#last % blockSize === 0) {
      this.#newest = [];
      this.#blocks.set(blockOf(this.#last + 1), this.#newest);
      this.#blocks.delete(blockOf(this.first) - 1);
    }
    this.#newest.push(value);
    this.#last += 1;
  }

  /** Whether it takes milliseconds to read this revision. */
  isCompressed(revision: number): boolean {
    return this.#blocks.get(blockOf(revision)) instanceof Compressed;
  }

  /**
   * @param from a revision that is kept
   * @returns up to `max` values from there on, all from one compressed block or none of them
   */
  read(from: number, max: number): T[] {
    const values: T[] = [];
    for (let next = from; next <= this.#last && values.length < max; next = from + values.length) {
      const block = this.#blocks.get(blockOf(next));
      if (block === undefined) throw new RangeError(`revision ${next} is not kept`);
      const start = (next - 1) % blockSize;
      if (block instanceof Compressed)
        return next === from ? block.expand().slice(start, start + max) : values;
      values.push(...block.slice(start, start + max - values.length));
    }
    return values;
  }

  /** Compresses the next block, where it is worth it. @returns false where only recent ones are left */
  compressNext(isWorthIt: (values: readonly T[]) => boolean): boolean {
    const number = Math.max(this.#nextToCompress, blockOf(this.first));
    const block = this.#blocks.get(number);
    if (number > blockOf(this.#last) - recentBlocks || !Array.isArray(block)) return false;
    if (isWorthIt(block)) this.#blocks.set(number, new Compressed(block));
    this.#nextToCompress = number + 1;
    return true;
  }
}

function blockOf(revision: number): number {
  return Math.floor((revision - 1) / blockSize);
}
