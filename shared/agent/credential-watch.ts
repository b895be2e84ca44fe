// Watches the credentials of a configured boot: signals when their renewal becomes due, and logs their expiry.

import type { Clock, Timer } from '../async/clock.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { CredentialTimes } from './state/node-state.ts';

export interface CredentialWatchOptions {
  readonly times: CredentialTimes;
  /** No renewal is due before this much time has passed. */
  readonly delayMs: number;
  readonly onDue: () => void;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Timers stop during a suspend and ignore clock steps, so the wall clock is read at least this often. */
const pollMs = 60_000;

/** If the clock is further than this before the time of issue, it was set back and the credentials' age is unknown. */
const maxSetbackMs = 300_000;

export class CredentialWatch {
  readonly #options: CredentialWatchOptions;
  /** Monotonic bounds for the renewal, which hold whatever the wall clock does. */
  readonly #earliest: number;
  readonly #latest: number;
  #timer: Timer | undefined;
  #wasDue: boolean;
  #hasWarned = false;

  constructor(options: CredentialWatchOptions) {
    const { times, delayMs, clock } = options;
    this.#options = options;
    this.#earliest = clock.monotonic() + delayMs;
    this.#latest = clock.monotonic() + times.renewAt - Math.max(clock.now(), times.issuedAt);
    this.#wasDue = this.isDue;
    this.#check();
  }

  get isDue(): boolean {
    return this.#dueInMs() <= 0;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #dueInMs(): number {
    const { times, clock } = this.#options;
    const byWallClock = clock.now() < times.issuedAt - maxSetbackMs ? 0 : times.renewAt - clock.now();
    const now = clock.monotonic();
    return Math.max(this.#earliest - now, Math.min(byWallClock, this.#latest - now));
  }

  #check(): void {
    const { times, onDue, clock, log } = this.#options;
    const [dueInMs, expiresInMs] = [this.#dueInMs(), times.expiresAt - clock.now()];
    if (dueInMs <= 0 && !this.#wasDue) onDue();
    this.#wasDue = dueInMs <= 0;
    if (expiresInMs <= 0 && !this.#hasWarned) {
      this.#hasWarned = true;
      log.warn(
        { event: 'credentials_expired', expired_at: new Date(times.expiresAt).toISOString() },
        "the node's credentials have expired; run `slipway why` for this node",
      );
    }
    const nextMs = Math.min(pollMs, ...[dueInMs, expiresInMs].filter((ms) => ms > 0));
    this.#timer = clock.setTimer(Math.ceil(nextMs), () => this.#check());
  }
}
