// Lengthens this member's lease while its heartbeats are slow. A lease that keeps lapsing cancels every run before it
// can finish, and the repeated runs add to the load.

import type { Clock } from '../../../shared/async/clock.ts';

/** The lease grows to at most this length, unless a longer one is configured. */
const maxLeaseMs = 60_000;

/** The lease grows at the second slow renewal within this time, and halves after this long with quick ones only. */
export const leaseWindowMs = 60_000;

export class LeaseLength {
  readonly #clock: Clock;
  readonly #configuredMs: number;
  #ms: number;
  /** Monotonic milliseconds, as are the other times. */
  #lastSentAt: number | undefined;
  #slow = { at: Number.NEGATIVE_INFINITY, usedMs: 0 };
  /** When the lease last changed, or half of it would have been too short. */
  #neededAt = 0;

  constructor(clock: Clock, configuredMs: number) {
    this.#clock = clock;
    this.#configuredMs = configuredMs;
    this.#ms = configuredMs;
  }

  /** The length to request with the next heartbeat. */
  get ms(): number {
    return this.#ms;
  }

  /**
   * Records that the heartbeat sent at `sentAt` has just been acknowledged.
   *
   * @returns true if the length has changed
   */
  renewed(sentAt: number): boolean {
    const now = this.#clock.monotonic();
    const before = this.#ms;
    // The previous lease had to last this long.
    const usedMs = now - (this.#lastSentAt ?? sentAt);
    this.#lastSentAt = sentAt;
    if (usedMs > before / 2) {
      // A single delay is an outage or a freeze, and is no reason for slower takeovers.
      const wantedMs = Math.max(2 * before, Math.round(4 * Math.min(usedMs, this.#slow.usedMs)));
      if (now - this.#slow.at < leaseWindowMs) this.#ms = Math.max(before, Math.min(wantedMs, maxLeaseMs));
      this.#slow = { at: now, usedMs };
    } else if (usedMs <= before / 4 && now - this.#neededAt >= leaseWindowMs) {
      this.#ms = Math.max(Math.round(before / 2), this.#configuredMs);
    }
    if (usedMs > before / 4 || this.#ms !== before) this.#neededAt = now;
    return this.#ms !== before;
  }
}
