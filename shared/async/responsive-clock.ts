// A clock that stands still while the event loop is stalled. Timeouts on it measure how long a peer took, and
// not how long this process was too busy, suspended or short of CPU to read the answer.

import { type Clock, systemClock, type Timer } from './clock.ts';

const tickMs = 50;

/** The most that one tick advances the clock. Any further delay of the tick is a stall. */
const maxStepMs = 2 * tickMs;

export class ResponsiveClock implements Clock {
  readonly #base: Clock;
  #stalledMs = 0;
  #lastTickAt = 0;
  #timers = 0;
  /** Set while timers are pending. Stalls are not measured otherwise. */
  #ticker: Timer | undefined;

  constructor(base: Clock) {
    this.#base = base;
  }

  now(): number {
    return this.#base.now();
  }

  monotonic(): number {
    return this.#base.monotonic() - this.stalledMs;
  }

  /** The total length of all stalls so far. */
  get stalledMs(): number {
    if (this.#ticker === undefined) return this.#stalledMs;
    return this.#stalledMs + Math.max(this.#base.monotonic() - this.#lastTickAt - maxStepMs, 0);
  }

  setTimer(ms: number, callback: () => void): Timer {
    this.#timers++;
    if (this.#ticker === undefined) this.#tick();
    const dueAt = this.monotonic() + ms;
    let isPending = true;
    const cancel = () => {
      if (isPending) this.#timers--;
      isPending = false;
      timer.cancel();
    };
    const check = () => {
      const leftMs = dueAt - this.monotonic();
      if (leftMs >= 1) {
        timer = this.#base.setTimer(leftMs, check);
        return;
      }
      cancel();
      callback();
    };
    let timer = this.#base.setTimer(ms, check);
    return { cancel };
  }

  #tick(): void {
    this.#stalledMs = this.stalledMs;
    this.#lastTickAt = this.#base.monotonic();
    this.#ticker = this.#timers > 0 ? this.#base.setTimer(tickMs, () => this.#tick()) : undefined;
  }
}

/** The clock for timeouts on peers. Stalls affect the whole process, so one instance serves all of them. */
export const peerClock: ResponsiveClock = new ResponsiveClock(systemClock);
