// A clock for simulated nodes that slows down when their process lags. Otherwise thousands of nodes would time out
// before reading replies that had already arrived, and retry forever. Real nodes do not share a CPU.

import { setTimeout as wait } from 'node:timers/promises';
import type { Clock } from '../../../shared/async/clock.ts';
import { CoarseClock } from '../../support/fakes/coarse-clock.ts';

const everyMs = 20;

/** Maximum advance of the nodes' clock per tick, however late the tick is. */
const maxStepMs = 100;

/** Time elapsed on the nodes' clock and in real time. */
export interface Elapsed {
  readonly nodesMs: number;
  readonly realMs: number;
}

export class FleetClock {
  readonly #clock = new CoarseClock(Date.now());
  /** Time elapsed since the last call to `take`. */
  #elapsed = { nodesMs: 0, realMs: 0 };

  get clock(): Clock {
    return this.#clock;
  }

  /** Advances the clock until the process exits. */
  async run(): Promise<never> {
    let before = performance.now();
    let due = 0;
    for (;;) {
      await wait(everyMs);
      const realMs = performance.now() - before;
      before += realMs;
      const nodesMs = Math.min(realMs, maxStepMs);
      this.#elapsed.realMs += realMs;
      this.#elapsed.nodesMs += nodesMs;
      due += nodesMs;
      await this.#clock.advance(due - this.#clock.monotonic());
    }
  }

  /** Returns the time elapsed since the previous call. */
  take(): Elapsed {
    const elapsed = this.#elapsed;
    this.#elapsed = { nodesMs: 0, realMs: 0 };
    return elapsed;
  }
}
