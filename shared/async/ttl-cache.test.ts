import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { TtlCache, type TtlCacheOptions } from './ttl-cache.ts';

const ttlMs = 60_000;

function setUp(options: Partial<TtlCacheOptions<string>> = {}) {
  const clock = new FakeClock();
  return { clock, cache: new TtlCache<string, string>(clock, { maxEntries: 3, ttlMs, ...options }) };
}

test.each([10, ttlMs])('an entry expires %d ms after its last write, even if it is read', async (ttlMs) => {
  const { clock, cache } = setUp({ ttlMs });
  cache.set('a', 'first');
  await clock.advance(ttlMs - 1);
  cache.set('a', 'second');
  await clock.advance(ttlMs - 1);
  expect(cache.get('a')).toBe('second');
  await clock.advance(1);
  expect(cache.get('a')).toBeUndefined();
});

test('a TTL of 0 expires entries at once', () => {
  const { cache } = setUp({ ttlMs: 0 });
  cache.set('a', 'a');
  expect(cache.get('a')).toBeUndefined();
});

test('evicts the least recently written entry, even if it was read or is renewable', () => {
  const { cache } = setUp({ renew: () => true });
  for (const key of ['a', 'b', 'c', 'a']) cache.set(key, key);
  cache.get('b');
  cache.set('d', 'd');
  expect([...cache.values()]).toEqual(['c', 'a', 'd']);
});

test('purges an idle cache, and has no timer while it is empty', async () => {
  const { clock, cache } = setUp();
  for (const _round of [1, 2]) {
    cache.set('a', 'a');
    await clock.advance(ttlMs / 2);
    cache.set('b', 'b');
    await clock.advance(ttlMs / 2);
    expect([cache.size, clock.pendingTimers]).toEqual([1, 1]);
    await clock.advance(ttlMs / 2);
    expect([cache.size, clock.pendingTimers]).toEqual([0, 0]);
  }
});

test('keeps an entry for as long as it is renewed', async () => {
  const renewable = new Set(['a']);
  const { clock, cache } = setUp({ renew: (key) => renewable.has(key) });
  for (const key of ['a', 'b']) cache.set(key, key);
  await clock.advance(3 * ttlMs);
  expect([cache.size, cache.get('a'), clock.pendingTimers]).toEqual([1, 'a', 1]);
  renewable.clear();
  await clock.advance(ttlMs);
  expect(cache.size).toBe(0);
});

test('iteration reaches every remaining entry while the cache changes', () => {
  const { cache } = setUp({ maxEntries: 10 });
  for (const key of ['a', 'b', 'c', 'd']) cache.set(key, key);
  const values = cache.values();
  expect(values.next().value).toBe('a');
  cache.delete('a');
  cache.delete('c');
  cache.set('b', 'new b');
  expect([...values]).toEqual(['new b', 'd']);
});

test('entries still expire after purging has stopped', async () => {
  const { clock, cache } = setUp();
  cache.set('a', 'a');
  cache.stopPurging();
  expect([cache.get('a'), clock.pendingTimers]).toEqual(['a', 0]);
  await clock.advance(ttlMs);
  expect(cache.get('a')).toBeUndefined();
});
