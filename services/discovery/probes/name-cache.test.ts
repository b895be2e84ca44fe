import { expect, test } from 'vitest';
import { FakeClock, settle } from '../../../test/support/fakes/fake-clock.ts';
import { cachedLookup } from './name-cache.ts';

test('shares one lookup between callers until its TTL ends', async () => {
  const clock = new FakeClock();
  let lookups = 0;
  const lookup = cachedLookup(async () => {
    lookups++;
    return [`10.0.0.${lookups}`];
  }, clock);
  const found = await Promise.all([lookup('a'), lookup('a'), lookup('a')]);
  expect(found.flat()).toEqual(['10.0.0.1', '10.0.0.1', '10.0.0.1']);
  await clock.advance(15_000);
  expect(await lookup('a')).toEqual(['10.0.0.2']);
});

test('times out if the resolver does not respond', async () => {
  const clock = new FakeClock();
  const lookup = cachedLookup(() => new Promise(() => {}), clock);
  const found = lookup('a').catch((error: Error) => error.message);
  await settle();
  await clock.advance(2000);
  expect(await found).toBe('the DNS lookup timed out after 2000 ms');
  // The cache's purge timer ends with the entry's TTL.
  await clock.advance(13_000);
  expect(clock.pendingTimers).toBe(0);
});

test('caches failures without causing an unhandled rejection', async () => {
  const clock = new FakeClock();
  let lookups = 0;
  const lookup = cachedLookup(() => {
    lookups++;
    return Promise.reject(new Error('no such name'));
  }, clock);
  await expect(lookup('a')).rejects.toThrow('no such name');
  await expect(lookup('a')).rejects.toThrow('no such name');
  expect(lookups).toBe(1);
});

test('rejects new names while too many lookups are pending, but serves cached ones', async () => {
  const answers: (() => void)[] = [];
  const lookup = cachedLookup(
    (host) => new Promise((resolve) => answers.push(() => resolve([host]))),
    new FakeClock(),
  );
  const lookups = Array.from({ length: 1000 }, (_, index) => lookup(`n${index}`));
  await expect(lookup('late')).rejects.toThrow('too many DNS lookups are pending');
  expect(answers).toHaveLength(1000);
  answers[0]?.();
  expect(await lookups[0]).toEqual(['n0']);
  expect(await lookup('n0')).toEqual(['n0']);
  const late = lookup('late');
  answers[1000]?.();
  expect(await late).toEqual(['late']);
});
