// Limits the memory held by pending dry runs. They execute one at a time and each input can be 4 MB, so the queue would
// otherwise grow without bound.

import { ControlError } from '../../model/control-error.ts';

// A single larger input is allowed if no other is pending.
/** The inputs of all pending dry runs. @limit runs `RESOURCE_EXHAUSTED`, `TRIALS_LIMIT`. */
const defaultMaxBytes = 16 << 20;

/** The estimated memory of a dry run beyond its input. */
const overheadBytes = 1 << 10;

export class ByteBudget {
  readonly #maxBytes: number;
  #reservedBytes = 0;

  constructor(maxBytes: number = defaultMaxBytes) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Reserves `bytes` of the budget while `work` runs.
   *
   * @throws ControlError TRIALS_LIMIT if the budget is exhausted
   */
  async reserve<T>(bytes: number, work: () => Promise<T>): Promise<T> {
    const size = bytes + overheadBytes;
    if (this.#reservedBytes > 0 && this.#reservedBytes + size > this.#maxBytes) {
      const message = 'too many helper dry runs are pending; retry when some have finished';
      throw new ControlError('QUEUE_FULL', 'TRIALS_LIMIT', message);
    }
    this.#reservedBytes += size;
    try {
      return await work();
    } finally {
      this.#reservedBytes -= size;
    }
  }
}
