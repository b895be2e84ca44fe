// A periodic timer that does not drift and catches up on missed ticks.

import type { Clock, Timer } from '../../../shared/async/clock.ts';

export class Ticker {
  readonly #clock: Clock;
  readonly #periodMs: number;
  readonly #tick: () => void;
  readonly #maxCatchUp: number;
  #next: number;
  #timer: Timer | undefined;

  /** @param maxCatchUp the maximum number of ticks to run at once after a stall; the rest are skipped */
  constructor(clock: Clock, periodMs: number, maxCatchUp: number, tick: () => void) {
    this.#clock = clock;
    this.#periodMs = periodMs;
    this.#maxCatchUp = maxCatchUp;
    this.#tick = tick;
    this.#next = clock.monotonic() + periodMs;
  }

  start(): void {
    this.#next = this.#clock.monotonic() + this.#periodMs;
    this.#schedule();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    this.#timer = this.#clock.setTimer(this.#next - this.#clock.monotonic(), () => this.#fire());
  }

  #fire(): void {
    const due = Math.floor((this.#clock.monotonic() - this.#next) / this.#periodMs) + 1;
    for (let tick = 0; tick < Math.min(Math.max(due, 1), this.#maxCatchUp); tick++) this.#tick();
    this.#next += Math.max(due, 1) * this.#periodMs;
    this.#schedule();
  }
}
