// Computes event rates over a sliding one-minute window, in constant time and memory.

import type { Clock } from '../../../../shared/async/clock.ts';

export const rateNames = ['sightings', 'runs', 'provisioned', 'failed', 'confirmed'] as const;

export type RateName = (typeof rateNames)[number];

const windowSeconds = 60;

export class Rates {
  readonly #clock: Clock;
  readonly #startedAt: number;
  /** One ring of per-second buckets for each rate, indexed by the second modulo 60. */
  readonly #counts: Readonly<Record<RateName, Uint32Array>>;
  /** The latest second for which the buckets have been cleared. */
  #second: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAt = clock.monotonic();
    this.#second = this.#now;
    const fresh = () => new Uint32Array(windowSeconds);
    this.#counts = {
      sightings: fresh(),
      runs: fresh(),
      provisioned: fresh(),
      failed: fresh(),
      confirmed: fresh(),
    };
  }

  count(name: RateName): void {
    this.#advance();
    const counts = this.#counts[name];
    const bucket = this.#second % windowSeconds;
    counts[bucket] = (counts[bucket] ?? 0) + 1;
  }

  /** Averages over the last minute, or over the uptime (at least one second) if that is shorter. */
  get perSecond(): Readonly<Record<RateName, number>> {
    this.#advance();
    const seconds = (this.#clock.monotonic() - this.#startedAt) / 1000;
    const windowLength = Math.min(Math.max(seconds, 1), windowSeconds);
    const mean = (name: RateName) => this.#counts[name].reduce((sum, count) => sum + count, 0) / windowLength;
    return {
      sightings: mean('sightings'),
      runs: mean('runs'),
      provisioned: mean('provisioned'),
      failed: mean('failed'),
      confirmed: mean('confirmed'),
    };
  }

  get #now(): number {
    return Math.floor(this.#clock.monotonic() / 1000);
  }

  /** Clears the buckets of the seconds that have started since the last call. */
  #advance(): void {
    const now = this.#now;
    const first = Math.max(this.#second + 1, now - windowSeconds + 1);
    for (let second = first; second <= now; second++) {
      for (const name of rateNames) this.#counts[name][second % windowSeconds] = 0;
    }
    this.#second = now;
  }
}
