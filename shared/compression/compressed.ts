// A value that is put away in little memory. When that is worth its time is the matter of whoever keeps it.

import { deserialize, serialize } from 'node:v8';
import { constants, deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Clock } from '../clock.js';

/** Values that are compressed together: enough for what they have in common to count, and done in a few milliseconds. */
export const blockSize = 256;

/** For how long one call of {@link inSpareTime} begins new work: milliseconds. */
const spareMs = 10;

export class Compressed<T> {
  /** Bytes as text, which V8 moves together. Buffers that stay would keep the free memory between them from the system. */
  readonly #bytes: string;

  /**
   * @param value plain data, as `structuredClone` takes it
   * @throws Error where it holds a function
   */
  constructor(value: T) {
    this.#bytes = deflateRawSync(serialize(value), { level: constants.Z_BEST_SPEED }).toString('latin1');
  }

  /** @returns a copy of the value, a new one each time */
  expand(): T {
    return deserialize(inflateRawSync(Buffer.from(this.#bytes, 'latin1')));
  }
}

/** Repeats a step until it says that there was nothing to do, or some 10 ms are over: nothing else runs meanwhile. */
export function inSpareTime(clock: Clock, step: () => boolean): void {
  const end = clock.monotonic() + spareMs;
  let didSomething = step();
  while (didSomething && clock.monotonic() < end) didSomething = step();
}
