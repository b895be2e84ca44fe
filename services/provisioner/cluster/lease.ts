// Decides, by this process's own clocks, whether its lease is certainly still valid.

import type { Clock, Timer } from '../../../shared/async/clock.ts';

/**
 * The part of a lease that its holder uses. The rest lets runs that have just sent Configure send Restart before
 * another member can take over.
 */
const usableFraction = 2 / 3;

export class Lease {
  readonly #clock: Clock;
  readonly #changed: (isValid: boolean) => void;
  #until = Number.NEGATIVE_INFINITY;
  #wallUntil = Number.NEGATIVE_INFINITY;
  #reported = false;
  #timer: Timer | undefined;

  /** @param changed called when the lease lapses or becomes valid; {@link isValid} may be false earlier */
  constructor(clock: Clock, changed: (isValid: boolean) => void) {
    this.#clock = clock;
    this.#changed = changed;
  }

  /** The wall clock is checked too, because the monotonic clock stops while a machine is suspended. */
  get isValid(): boolean {
    return this.#clock.monotonic() < this.#until && this.#clock.now() < this.#wallUntil;
  }

  /** Call it before sending a heartbeat. Returns the function to call if the store renews the lease. */
  beginRenewal(leaseMs: number): () => void {
    const until = this.#clock.monotonic() + leaseMs * usableFraction;
    const wallUntil = this.#clock.now() + leaseMs * usableFraction;
    // The store may apply a shorter lease even if its reply is lost.
    if (until < this.#until) {
      this.#until = until;
      this.#wallUntil = Math.min(wallUntil, this.#wallUntil);
      this.#report();
    }
    return () => {
      this.#report();
      this.#until = until;
      this.#wallUntil = wallUntil;
      this.#report();
    };
  }

  /** Invalidates the lease now. */
  end(): void {
    this.#until = Number.NEGATIVE_INFINITY;
    this.#report();
  }

  #report(): void {
    const { isValid } = this;
    this.#timer?.cancel();
    if (isValid && Number.isFinite(this.#until)) {
      this.#timer = this.#clock.setTimer(this.#until - this.#clock.monotonic(), () => this.#report());
    }
    if (isValid === this.#reported) return;
    this.#reported = isValid;
    this.#changed(isValid);
  }
}
