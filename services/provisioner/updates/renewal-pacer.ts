// Rate-limits renewals, so that the backlog after an outage does not run the hooks of a whole fleet at once.

/** The whole fleet could renew in this share of the time that its credentials have left. */
const drainShare = 1 / 4;
const burst = 20;

/** A token bucket for each power of two of the remaining time, so that long lifetimes never delay short ones. */
export class RenewalPacer {
  /** When each bucket is full again, in monotonic milliseconds. */
  readonly #fullAt = new Map<number, number>();

  /** Returns false if the node must ask again at its next check-in. */
  admit(remainingMs: number, fleetSize: number, now: number): boolean {
    if (remainingMs <= 0) return true;
    const bucket = Math.floor(Math.log2(remainingMs));
    const costMs = (2 ** bucket * drainShare) / fleetSize;
    const fullAt = Math.max(this.#fullAt.get(bucket) ?? now, now) + costMs;
    if (fullAt - now > burst * costMs) return false;
    this.#fullAt.set(bucket, fullAt);
    return true;
  }
}
