// A DNS cache with a timeout. Thousands of reports and probes resolve the same names, and an unresponsive resolver
// must not block them for long.

import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { TtlCache } from '../../../shared/async/ttl-cache.ts';
import type { Lookup } from '../../../shared/net/dial-policy.ts';

const ttlMs = 15_000;
const timeoutMs = 2000;

const maxEntries = 10_000;

/** The system resolver runs only a few lookups at a time, and the rest queue in memory. */
const maxPending = 1000;

/**
 * Wraps a lookup with a cache that also stores failures. The result rejects on timeout, or if too many lookups are
 * pending.
 */
export function cachedLookup(lookup: Lookup, clock: Clock): Lookup {
  let pending = 0;
  const resolve = async (host: string) => {
    pending++;
    try {
      return await lookup(host);
    } finally {
      pending--;
    }
  };
  const cache = new TtlCache<string, Promise<readonly string[]>>(clock, {
    maxEntries,
    ttlMs,
  });
  return (host) => {
    const cached = cache.get(host);
    if (cached !== undefined) return cached;
    if (pending >= maxPending) return Promise.reject(new Error('too many DNS lookups are pending'));
    const found = withTimeout(resolve(host), clock);
    cache.set(host, found);
    return found;
  };
}

async function withTimeout(found: Promise<readonly string[]>, clock: Clock): Promise<readonly string[]> {
  const done = new AbortController();
  const timeout = sleep(clock, timeoutMs, done.signal).then(() => {
    throw new Error(`the DNS lookup timed out after ${timeoutMs} ms`);
  });
  try {
    return await Promise.race([found, timeout]);
  } finally {
    done.abort();
    timeout.catch(() => {});
  }
}
