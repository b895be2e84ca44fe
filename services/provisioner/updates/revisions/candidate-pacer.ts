// Limits the share of time that the templates of candidates take, because rendering blocks the event loop.

import { type Clock, sleep } from '../../../../shared/async/clock.ts';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import type { ProfileHelper } from '../../content/profiles/profile-helper.ts';

type Evaluator = Pick<ProfileHelper, 'askProfiles'>;

/** A quicker evaluation delays no call to a node noticeably. */
const slowMs = 20;
/** A slow evaluation is followed by a pause that is this many times as long. */
const pauseFactor = 3;

export class CandidatePacer {
  readonly #clock: Clock;
  readonly #mutex = new Semaphore(1);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** All the evaluators of one pacer take turns. */
  pace(evaluator: Evaluator): Evaluator {
    return {
      askProfiles: (input, signal, labels) =>
        this.#mutex.use(() => this.#withPause(() => evaluator.askProfiles(input, signal, labels)), signal),
    };
  }

  async #withPause<T>(work: () => Promise<T>): Promise<T> {
    const startedAt = this.#clock.monotonic();
    try {
      return await work();
    } finally {
      const elapsedMs = this.#clock.monotonic() - startedAt;
      if (elapsedMs > slowMs) await sleep(this.#clock, pauseFactor * elapsedMs);
    }
  }
}
