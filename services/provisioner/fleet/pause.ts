// The operator's pause, persisted so that it survives a restart.

import type { Clock } from '../../../shared/async/clock.js';
import type { EventSink } from '../model/event.js';
import type { PauseRecord, PauseStore } from '../store/pause-store.js';

export interface PauseOptions {
  readonly store: PauseStore;
  readonly clock: Clock;
  readonly sink: EventSink;
  /** Called when a pause begins or is restored. */
  readonly paused: () => void;
  readonly resumed: () => void;
}

/** The pause or resume took effect but could not be persisted, so it will not survive a restart. */
export class PauseNotKeptError extends Error {
  override readonly name = 'PauseNotKeptError';
}

export class OperatorPause {
  readonly #options: PauseOptions;
  #record: PauseRecord | undefined;
  /** Serialises writes to the store. */
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(options: PauseOptions) {
    this.#options = options;
  }

  /** The active pause; undefined if not paused. */
  get record(): PauseRecord | undefined {
    return this.#record;
  }

  /** Restores the stored pause, if there is one. */
  async restore(): Promise<void> {
    this.#record = await this.#options.store.load();
    if (this.#record !== undefined) this.#options.paused();
  }

  /**
   * Pauses immediately and resolves once the pause is persisted. Idempotent.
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
   * Resumes immediately and resolves once the change is persisted. Idempotent.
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

  /** Writes the latest state after earlier writes have finished. */
  #persist(): Promise<void> {
    const write = this.#lastWrite.then(() => {
      const { store } = this.#options;
      return this.#record === undefined ? store.clear() : store.save(this.#record);
    });
    this.#lastWrite = write.catch(() => {});
    return write.catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error);
      throw new PauseNotKeptError(
        `the change took effect but could not be saved, so a restart will undo it: ${why}`,
        {
          cause: error,
        },
      );
    });
  }
}
