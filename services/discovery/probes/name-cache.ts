// Addresses of names, kept for a moment: thousands of reports and probes ask for the same ones, and a resolver
// that does not answer must hold nobody up for long.

import { type Clock, sleep } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Lookup } from '../../../shared/net/dial-policy.js';

/** Milliseconds. */
const keptMs = 15_000;
const timeoutMs = 2000;

/** Names that are kept; the oldest make room. */
const mostNames = 10_000;

/** Names that are asked for at once: the system asks for a few at a time, and the others wait in memory. */
const mostAsked = 1000;

/**
 * Makes a lookup that remembers, also what failed, and that fails where the answer takes too long or too many
 * names wait for theirs.
 */
export function cachedLookup(lookup: Lookup, clock: Clock): Lookup {
  let asked = 0;
  const ask = async (host: string) => {
    asked++;
    try {
      return await lookup(host);
    } finally {
      asked--;
    }
  };
  const cache = new TtlCache<string, Promise<readonly string[]>>(clock, {
    maxEntries: mostNames,
    ttlMs: keptMs,
  });
  return (host) => {
    const known = cache.get(host);
    if (known !== undefined) return known;
    if (asked >= mostAsked) return Promise.reject(new Error('the resolver is behind'));
    const found = within(ask(host), clock);
    cache.set(host, found);
    return found;
  };
}

async function within(found: Promise<readonly string[]>, clock: Clock): Promise<readonly string[]> {
  const done = new AbortController();
  const late = sleep(clock, timeoutMs, done.signal).then(() => {
    throw new Error(`no answer within ${timeoutMs} ms`);
  });
  try {
    return await Promise.race([found, late]);
  } finally {
    done.abort();
    late.catch(() => {});
  }
}
