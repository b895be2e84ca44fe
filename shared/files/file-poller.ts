// The base class for files that are reloaded while a process runs. For a new file, try WatchedFiles first.

import type { Clock, Timer } from '../async/clock.ts';

/** Whether a poll was started by the interval or by `refresh`. */
export type PollTrigger = 'TIMER' | 'REFRESH';

/** Runs one poll at a time, and tracks the current problem. The subclass decides when a change takes effect. */
export abstract class FilePoller {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #problem: string | undefined;
  #lastPoll = Promise.resolve();
  #timer: Timer | undefined;
  protected isClosed = false;

  /** @param intervalMs the time from the end of one poll to the start of the next */
  constructor(clock: Clock, intervalMs = 1_000) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  /** Why the files on disk are not fully in use, or undefined if they are. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Polls the files until `close` is called. Call it at most once. */
  watch(): void {
    if (this.isClosed) return;
    this.#timer = this.#clock.setTimer(this.#intervalMs, () => {
      void this.#enqueue('TIMER').then(() => this.watch());
    });
  }

  /** Polls the files now, after any poll that is in progress. */
  refresh(): Promise<void> {
    return this.#enqueue('REFRESH');
  }

  /** Stops the timer. A poll that is in progress still finishes. */
  close(): void {
    this.isClosed = true;
    this.#timer?.cancel();
  }

  /** Checks the files once. It must not reject. */
  protected abstract poll(trigger: PollTrigger): Promise<void>;

  /** Sets or clears the problem. Returns true if it has changed, so that the caller logs each change once. */
  protected setProblem(problem: string | undefined): boolean {
    const hasChanged = problem !== this.#problem;
    this.#problem = problem;
    return hasChanged;
  }

  #enqueue(trigger: PollTrigger): Promise<void> {
    this.#lastPoll = this.#lastPoll.then(() => this.poll(trigger));
    return this.#lastPoll;
  }
}
