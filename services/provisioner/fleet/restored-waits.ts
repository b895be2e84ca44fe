// Holds the backoff or hold that a previous process gave a node, until the node is sighted again.

import type { Clock } from '../../../shared/async/clock.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';

/** What the fleet restores from a node's record. */
export interface RestoredNode {
  /** Consecutive runs that failed or whose activation failed. */
  readonly failures: number;
  readonly rollbacks: { readonly count: number; readonly runId: RunId } | undefined;
  /** The time since the record last changed. */
  readonly ageMs: number;
  /** The remaining backoff or deferral; 0 if there is none. */
  readonly backoffLeftMs: number;
  /** The boot that was provisioned or shut down, and the remaining time of its hold. */
  readonly hold: { readonly boot: BootId; readonly leftMs: number } | undefined;
}

interface Wait {
  /** Monotonic milliseconds. */
  readonly until: number;
  /** Set for a hold, which applies to one boot. A backoff applies to any boot. */
  readonly heldBoot: BootId | undefined;
}

/** Entries are added only by a restore, so there are never more than node records. */
export class RestoredWaits {
  readonly #clock: Clock;
  readonly #waits = new Map<Identity, Wait>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  restore(identity: Identity, { backoffLeftMs, hold }: RestoredNode): void {
    const now = this.#clock.monotonic();
    if (backoffLeftMs > 0) this.#waits.set(identity, { until: now + backoffLeftMs, heldBoot: undefined });
    else if (hold !== undefined) this.#waits.set(identity, { until: now + hold.leftMs, heldBoot: hold.boot });
    else this.#waits.delete(identity);
  }

  /** Returns true if sightings of this boot must not start a run yet. */
  isHeld(identity: Identity, boot: BootId): boolean {
    const wait = this.#waits.get(identity);
    return wait?.heldBoot === boot && wait.until > this.#clock.monotonic();
  }

  /** Removes the node's wait. Returns the remaining backoff in milliseconds, or undefined if there is none. */
  take(identity: Identity): number | undefined {
    const wait = this.#waits.get(identity);
    if (wait === undefined) return undefined;
    this.#waits.delete(identity);
    const leftMs = wait.until - this.#clock.monotonic();
    return wait.heldBoot === undefined && leftMs > 0 ? leftMs : undefined;
  }
}
