// Exponential backoff with jitter.

import type { Random } from './random.ts';

export interface BackoffOptions {
  /** The delay after the first failure, before jitter. */
  readonly initialMs: number;
  /** The maximum delay, including jitter. */
  readonly maxMs: number;
  /** The multiplier for each further failure. Default 2. */
  readonly factor?: number;
  /** The delay is multiplied by a random number in this range. Default [0.5, 1.5]. */
  readonly jitter?: readonly [number, number];
}

/**
 * Returns the delay before the next retry, in milliseconds. Near `maxMs` the jitter range is narrowed instead of
 * clipping the result, so that callers at the limit do not all retry at the same moment.
 *
 * @param attempt the number of failures so far, starting at 1
 */
export function backoffMs(attempt: number, options: BackoffOptions, random: Random): number {
  const { initialMs, maxMs, factor = 2, jitter = [0.5, 1.5] } = options;
  if (initialMs <= 0 || maxMs <= 0) return 0;
  const delay = Math.min(initialMs * factor ** (Math.max(attempt, 1) - 1), maxMs);
  const maxJitter = maxMs / delay;
  const low = Math.min(jitter[0], maxJitter);
  const high = Math.min(jitter[1], maxJitter);
  return delay * (low + (high - low) * random());
}
