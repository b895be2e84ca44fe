// A replay log in memory: a ring that keeps the newest entries.

import type { Clock } from '../clock.js';
import { inSpareTime } from '../compression/compressed.js';
import { Turnstile } from '../turnstile.js';
import { type Batch, type Cursor, defaultBatch, OutOfRangeError, type ReplayLog } from './replay-log.js';
import { Ring } from './ring.js';
import { type Schedule, Waiters } from './waiters.js';

export class MemoryLog<T> implements ReplayLog<T> {
  readonly #waiters: Waiters;
  readonly #ring: Ring<T>;
  /** One block in each turn of the event loop, however many readers there are, and however fast. */
  readonly #expanding = new Turnstile(1);

  /** @param capacity the entries that are kept, at least 1 */
  constructor(capacity: number, schedule?: Schedule) {
    this.#ring = new Ring(capacity);
    this.#waiters = new Waiters(schedule);
  }

  get first(): number {
    return this.#ring.first;
  }

  get last(): number {
    return this.#ring.last;
  }

  /** How many cursors wait for an entry. */
  get waiting(): number {
    return this.#waiters.size;
  }

  /** Adds an entry, in constant time, and wakes the readers. @returns its revision */
  append(value: T): number {
    this.#ring.append(value);
    this.#waiters.wake();
    return this.last;
  }

  /**
   * Compresses some of the older entries, which must be plain data. To be called about once a second.
   *
   * @param isWorthIt asked once for each block: what its values share with others, it would have a copy of
   */
  compressOld(clock: Clock, isWorthIt: (values: readonly T[]) => boolean): void {
    inSpareTime(clock, () => this.#ring.compressNext(isWorthIt));
  }

  cursor(after: number): Cursor<T> {
    this.#check(after);
    return new MemoryCursor<T>(after, (position, signal, max) => this.#read(position, signal, max));
  }

  async #read(after: number, signal: AbortSignal, max: number): Promise<Batch<T>> {
    if (this.#ring.isCompressed(after + 1)) await this.#expanding.pass();
    signal.throwIfAborted();
    this.#check(after);
    while (after === this.last) {
      await this.#waiters.wait(signal);
      this.#check(after);
    }
    const values = this.#ring.read(after + 1, Math.max(max, 1));
    return { first: after + 1, last: after + values.length, values };
  }

  #check(after: number): void {
    if (!Number.isInteger(after) || after < this.first - 1 || after > this.last) {
      throw new OutOfRangeError(after, this);
    }
  }
}

type Read<T> = (after: number, signal: AbortSignal, max: number) => Promise<Batch<T>>;

class MemoryCursor<T> implements Cursor<T> {
  readonly #read: Read<T>;
  #position: number;

  constructor(position: number, read: Read<T>) {
    this.#position = position;
    this.#read = read;
  }

  get position(): number {
    return this.#position;
  }

  async next(signal: AbortSignal, max: number = defaultBatch): Promise<Batch<T>> {
    const batch = await this.#read(this.#position, signal, max);
    this.#position = batch.last;
    return batch;
  }
}
