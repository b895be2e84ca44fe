// A fake clock for thousands of nodes. Fires timers in 20 ms batches and yields to the event loop after each batch.

import { setImmediate as turn } from 'node:timers/promises';
import type { Clock, Timer } from '../../../shared/async/clock.ts';

const stepMs = 20;

export class CoarseClock implements Clock {
  readonly #startTime: number;
  #now = 0;
  readonly #due = new Map<number, Set<() => void>>();

  /** @param startTime the initial wall-clock time, in Unix milliseconds */
  constructor(startTime = 1_800_000_000_000) {
    this.#startTime = startTime;
  }

  now(): number {
    return this.#startTime + this.#now;
  }

  monotonic(): number {
    return this.#now;
  }

  setTimer(ms: number, callback: () => void): Timer {
    const at = Math.floor((this.#now + Math.max(ms, 0)) / stepMs) + 1;
    const due = this.#due.get(at) ?? new Set();
    this.#due.set(at, due);
    const run = () => callback();
    due.add(run);
    return { cancel: () => void due.delete(run) };
  }

  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    while (this.#now < end) {
      this.#now += stepMs;
      const at = this.#now / stepMs;
      const due = this.#due.get(at);
      if (due === undefined) continue;
      for (const run of due) run();
      this.#due.delete(at);
      await turn();
    }
  }
}
