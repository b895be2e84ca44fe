import type { JWTVerifyGetKey } from 'jose';
import { expect, test, vi } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { KeyCache } from './key-cache.ts';

const oldKeys: JWTVerifyGetKey = () => Uint8Array.of(1);
const newKeys: JWTVerifyGetKey = () => Uint8Array.of(2);

/** Returns a cache with the old keys, whose issuer has just replaced them. */
async function afterRotation() {
  const clock = new FakeClock();
  const load = vi.fn(async () => newKeys).mockResolvedValueOnce(oldKeys);
  const cache = new KeyCache(load, clock);
  await cache.current();
  return { clock, load, cache };
}

test('drops a withdrawn key after one minute', async () => {
  const { clock, cache } = await afterRotation();
  await clock.advance(59_999);
  expect(await cache.current()).toBe(oldKeys);
  await clock.advance(1);
  expect(await cache.current()).toBe(newKeys);
});

test('keeps its keys for one hour while the issuer is down', async () => {
  const { clock, load, cache } = await afterRotation();
  load.mockRejectedValue(new Error('down'));
  await clock.advance(3_599_999);
  expect(await cache.current()).toBe(oldKeys);
  await clock.advance(1);
  await expect(cache.current()).rejects.toThrow('down');
});

test('retries ten seconds after a failure', async () => {
  const { clock, load, cache } = await afterRotation();
  load.mockRejectedValueOnce(new Error('down'));
  await clock.advance(60_000);
  await cache.current();
  await clock.advance(9_999);
  expect(await cache.current()).toBe(oldKeys);
  await clock.advance(1);
  expect(await cache.current()).toBe(newKeys);
});
