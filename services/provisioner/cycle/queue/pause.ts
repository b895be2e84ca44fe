// The operator's pause, persisted so that it survives a restart. In a cluster, it follows the shared store.

import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { PauseRecord, PauseStore } from '../../state/store/pause-store.ts';

export interface PauseOptions extends Pick<Runtime, 'clock' | 'events' | 'signal'> {
  readonly store: PauseStore;
  /** Called when a pause begins or is restored. */
  readonly paused: () => void;
  readonly resumed: () => void;
}

/** The pause or resume took effect but could not be persisted, so it will not survive a restart. */
export class PauseNotKeptError extends Error {
  override readonly name = 'PauseNotKeptError';
}

/** The shared pause could not be changed, or the result is unknown. This member follows whatever is stored. */
export class PauseNotSharedError extends Error {
  override readonly name = 'PauseNotSharedError';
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

  /** Restores the stored pause, if there is one, and then follows a shared store. */
  async restore(): Promise<void> {
    const { store } = this.#options;
    this.#adopt(await store.load());
    if (store.pollMs === undefined) return;
    // The event log reports the outage that makes a poll fail.
    void repeat(this.#options, { everyMs: store.pollMs, waitsFirst: true }, () =>
      this.refresh().catch(() => {}),
    );
  }

  /** Applies a pause or resume that another member has stored. Rejects if the store cannot be read. */
  async refresh(): Promise<void> {
    const { store } = this.#options;
    if (store.pollMs !== undefined) await this.#serialise(async () => this.#adopt(await store.load()));
  }

  /**
   * Pauses immediately and resolves once the pause is persisted. Idempotent.
   *
   * @throws PauseNotKeptError, PauseNotSharedError
   */
  pause(by: string, message: string): Promise<void> {
    if (this.#options.store.pollMs !== undefined) return this.#changeShared('PAUSED', by, message);
    if (this.#record === undefined) {
      this.#record = { since: this.#options.clock.now(), by, message };
      this.#options.events.publish({ type: 'PAUSED', by, message });
      this.#options.paused();
    }
    return this.#persist();
  }

  /**
   * Resumes immediately and resolves once the change is persisted. Idempotent.
   *
   * @throws PauseNotKeptError, PauseNotSharedError
   */
  resume(by: string, message: string): Promise<void> {
    if (this.#options.store.pollMs !== undefined) return this.#changeShared('RESUMED', by, message);
    if (this.#record !== undefined) {
      this.#record = undefined;
      this.#options.events.publish({ type: 'RESUMED', by, message });
      this.#options.resumed();
    }
    return this.#persist();
  }

  /** Writes before it takes effect, because a change that only this member applied would split the cluster. */
  #changeShared(type: 'PAUSED' | 'RESUMED', by: string, message: string): Promise<void> {
    const { store, clock, events } = this.#options;
    return this.#serialise(async () => {
      this.#adopt(await store.load());
      const record = type === 'PAUSED' ? { since: clock.now(), by, message } : undefined;
      if ((record === undefined) === (this.#record === undefined)) return;
      await (record === undefined ? store.clear() : store.save(record));
      events.publish({ type, by, message });
      this.#adopt(record);
    }).catch((cause: unknown) => {
      const action = type === 'PAUSED' ? 'pause' : 'resume';
      throw new PauseNotSharedError(`cannot ${action} the cluster: ${(cause as Error).message}; try again`, {
        cause,
      });
    });
  }

  #adopt(record: PauseRecord | undefined): void {
    const wasPaused = this.#record !== undefined;
    this.#record = record;
    if (record !== undefined && !wasPaused) this.#options.paused();
    if (record === undefined && wasPaused) this.#options.resumed();
  }

  #serialise(work: () => Promise<void>): Promise<void> {
    const result = this.#lastWrite.then(work);
    this.#lastWrite = result.catch(() => {});
    return result;
  }

  /** Writes the latest state after earlier writes have finished. */
  #persist(): Promise<void> {
    const write = this.#serialise(() => {
      const { store } = this.#options;
      return this.#record === undefined ? store.clear() : store.save(this.#record);
    });
    return write.catch((error: unknown) => {
      const why = messageOf(error);
      throw new PauseNotKeptError(
        `the change took effect but could not be saved, so a restart will undo it: ${why}`,
        {
          cause: error,
        },
      );
    });
  }
}
