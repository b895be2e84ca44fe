// A fixed-window rate limit on the reports from each source address.

import type { Clock } from '../../../shared/async/clock.ts';
import { isIpv6, parseIp } from '../../../shared/net/addresses.ts';

const windowMs = 1000;

const maxRetryWindows = 60;

export class SourceRateLimiter {
  readonly #clock: Clock;
  readonly #limit: number;
  #counts = new Map<string, number>();
  #windowEnds: number;

  /** @param limit reports per second; 0 means no limit */
  constructor(clock: Clock, limit: number) {
    this.#clock = clock;
    this.#limit = limit;
    this.#windowEnds = clock.monotonic() + windowMs;
  }

  /**
   * Counts a report from a source.
   *
   * @returns undefined if the report is within the limit; otherwise a retry delay in milliseconds
   */
  admit(origin: string): number | undefined {
    if (this.#limit === 0) return undefined;
    const now = this.#clock.monotonic();
    if (now >= this.#windowEnds) {
      this.#counts = new Map();
      this.#windowEnds = now + windowMs;
    }
    const count = (this.#counts.get(origin) ?? 0) + 1;
    this.#counts.set(origin, count);
    return count <= this.#limit
      ? undefined
      : windowMs * Math.min(Math.ceil(count / this.#limit), maxRetryWindows);
  }
}

/**
 * Returns the key for per-source limits: the IPv4 address, or the /64 for IPv6, because one machine can use a
 * whole /64.
 */
export function originOf(ip: string): string {
  if (!isIpv6(ip)) return ip;
  const groups = parseIp(ip)?.toNormalizedString().split(':') ?? [];
  return `${groups.slice(0, 4).join(':')}::/64`;
}
