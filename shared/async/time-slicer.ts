// Time-slices expensive reads: together they get 2 ms per event-loop iteration, so they cannot starve other work.

import type { Clock } from './clock.ts';

/** Schedules a callback for a later event-loop iteration. */
type Defer = (callback: () => void) => void;

const budgetMs = 2;

/** Callers that share an instance share its time budget. */
export class TimeSlicer {
  readonly #clock: Clock;
  readonly #defer: Defer;
  #waiting: (() => void)[] = [];
  #deferred = false;

  constructor(clock: Clock, defer: Defer = setImmediate) {
    this.#clock = clock;
    this.#defer = defer;
  }

  /**
   * Queues a short synchronous task. Tasks run in FIFO order.
   *
   * @throws any error from `work`
   */
  run<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
      this.#next();
    });
  }

  #next(): void {
    if (this.#deferred || this.#waiting.length === 0) return;
    this.#deferred = true;
    this.#defer(() => {
      this.#deferred = false;
      this.#runSlice();
      this.#next();
    });
  }

  #runSlice(): void {
    const end = this.#clock.monotonic() + budgetMs;
    const waiting = this.#waiting;
    let done = 0;
    for (const work of waiting) {
      work();
      done += 1;
      if (this.#clock.monotonic() >= end) break;
    }
    this.#waiting = waiting.slice(done);
  }
}
