// The time of nodes that one process plays. Each real one has a processor of its own and is never late; thousands of them
// that are late together would give up on every answer before they read it, and try again for ever. So their time stands
// still while this process is behind: what has come is read before any node's patience is over.

import { setTimeout as wait } from 'node:timers/promises';
import type { Clock } from '../../../shared/async/clock.js';
import { CoarseClock } from '../../support/fakes/coarse-clock.js';

const everyMs = 20;

/** However late this process is, no more of the nodes' time passes at once: milliseconds. */
const mostAtOnceMs = 100;

/** How much time passed: milliseconds. */
export interface Passed {
  readonly nodesMs: number;
  readonly realMs: number;
}

export class FleetTime {
  readonly #clock = new CoarseClock(Date.now());
  /** Since it was last asked. */
  #passed = { nodesMs: 0, realMs: 0 };

  get clock(): Clock {
    return this.#clock;
  }

  /** Lets time pass, for ever. */
  async run(): Promise<never> {
    let before = performance.now();
    let due = 0;
    for (;;) {
      await wait(everyMs);
      const realMs = performance.now() - before;
      before += realMs;
      const nodesMs = Math.min(realMs, mostAtOnceMs);
      this.#passed.realMs += realMs;
      this.#passed.nodesMs += nodesMs;
      due += nodesMs;
      await this.#clock.advance(due - this.#clock.monotonic());
    }
  }

  /** @returns how much passed since this was last called, of the nodes' time and of everybody else's */
  take(): Passed {
    const passed = this.#passed;
    this.#passed = { nodesMs: 0, realMs: 0 };
    return passed;
  }
}
