// A token bucket that keeps a single number and needs no timer.

export class TokenBucket {
  readonly #burst: number;
  /** When the bucket is full again. */
  #fullAt = Number.NEGATIVE_INFINITY;

  constructor(burst: number) {
    this.#burst = burst;
  }

  /**
   * Returns true if the bucket has a token.
   *
   * @param refillMs the time in which it gains one
   * @param now monotonic milliseconds
   */
  has(refillMs: number, now: number): boolean {
    return this.#fullAt - now <= (this.#burst - 1) * refillMs;
  }

  /** Like {@link has}, but takes the token. */
  take(refillMs: number, now: number): boolean {
    if (!this.has(refillMs, now)) return false;
    this.#fullAt = Math.max(this.#fullAt, now) + refillMs;
    return true;
  }
}
