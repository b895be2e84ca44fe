import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { StreamPool } from './stream-pool.ts';

function poolOf(size: number) {
  const clock = new FakeClock();
  const evicted: number[] = [];
  return { clock, evicted, pool: new StreamPool<number>(size, clock, (member) => evicted.push(member)) };
}

test('reserves a freed place for the member that has waited longest', () => {
  const { pool } = poolOf(1);
  expect([1, 2, 3].map((member) => pool.request(member))).toEqual([true, false, false]);
  pool.remove(1);
  expect([4, 3, 2].map((member) => pool.request(member))).toEqual([false, false, true]);
});

test('evicts idle members only for waiting ones, longest idle first', () => {
  const { pool, evicted } = poolOf(3);
  for (const member of [1, 2, 3]) pool.request(member);
  for (const member of [3, 1, 2]) pool.setIdle(member, true);
  pool.setIdle(3, false);
  expect(pool.requestSpare(4)).toBe(false);
  expect(evicted).toEqual([]);
  expect(pool.request(5)).toBe(true);
  expect(evicted).toEqual([1]);
});

test('ends the reservation of a member that does not return', async () => {
  const { pool, clock } = poolOf(1);
  for (const member of [1, 2, 3]) pool.request(member);
  pool.expect(2, 1000);
  pool.expect(3, 60_000);
  pool.remove(1);
  await clock.advance(30_000);
  expect(pool.request(3)).toBe(false);
  pool.tick();
  expect(pool.request(3)).toBe(true);
});

test('gives every member a turn in any order of attempts, although served members ask again at once', async () => {
  const members = Array.from({ length: 30 }, (_, index) => index);
  const order = fc.shuffledSubarray(members, { minLength: members.length });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 12 }), order, (size, attempts) => {
      const { pool } = poolOf(size);
      const served = new Set<number>();
      for (const _round of members) {
        for (const member of attempts) if (pool.request(member)) served.add(member);
        expect(pool.held).toBeLessThanOrEqual(size);
        for (const member of attempts) pool.setIdle(member, true);
      }
      expect(served.size).toBe(members.length);
    }),
    { seed: 1, numRuns: 50 },
  );
});
