// The operator's pause: set and ended by hand, and kept on disk, so that a restart does not end it (design,
// section 5). What it stops is the fleet's matter.

import type { Clock } from '../../../shared/async/clock.js';
import type { EventSink } from '../model/event.js';
import type { PauseRecord, PauseStore } from '../store/pause-store.js';

export interface PauseOptions {
  readonly store: PauseStore;
  readonly clock: Clock;
  readonly sink: EventSink;
  /** Told when a pause begins, also one that was kept. */
  readonly paused: () => void;
  readonly resumed: () => void;
}

/** It took effect, but could not be kept: the next start does not know of it. */
export class PauseNotKeptError extends Error {
  override readonly name = 'PauseNotKeptError';
}

export class OperatorPause {
  readonly #options: PauseOptions;
  #record: PauseRecord | undefined;
  /** Reads and writes of the store, one after the other. */
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(options: PauseOptions) {
    this.#options = options;
  }

  /** What is known of the pause that is on; undefined where none is. */
  get record(): PauseRecord | undefined {
    return this.#record;
  }

  /** Takes up the pause that was kept, if one was. */
  async restore(): Promise<void> {
    this.#record = await this.#options.store.load();
    if (this.#record !== undefined) this.#options.paused();
  }

  /**
   * Pauses at once, and resolves when that is kept. Pausing twice is the same as once.
   *
   * @throws PauseNotKeptError
   */
  pause(by: string, message: string): Promise<void> {
    if (this.#record === undefined) {
      this.#record = { since: this.#options.clock.now(), by, message };
      this.#options.sink.publish({ type: 'PAUSED', by, message });
      this.#options.paused();
    }
    return this.#persist();
  }

  /**
   * Ends the pause at once, and resolves when that is kept. Resuming what is not paused changes nothing.
   *
   * @throws PauseNotKeptError
   */
  resume(by: string, message: string): Promise<void> {
    if (this.#record !== undefined) {
      this.#record = undefined;
      this.#options.sink.publish({ type: 'RESUMED', by, message });
      this.#options.resumed();
    }
    return this.#persist();
  }

  /** Has the store say what is so by then. */
  #persist(): Promise<void> {
    const write = this.#lastWrite.then(() => {
      const { store } = this.#options;
      return this.#record === undefined ? store.clear() : store.save(this.#record);
    });
    this.#lastWrite = write.catch(() => {});
    return write.catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error);
      throw new PauseNotKeptError(`it took effect, but a restart will not know of it: ${why}`, {
        cause: error,
      });
    });
  }
}
