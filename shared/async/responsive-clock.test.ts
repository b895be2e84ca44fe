import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { ResponsiveClock } from './responsive-clock.ts';

/** Time that passes in a stall is visible on the clock, although no timer ran. */
function setUp() {
  const fake = new FakeClock();
  let stalledMs = 0;
  const clock = new ResponsiveClock({
    now: () => fake.now(),
    monotonic: () => fake.monotonic() + stalledMs,
    setTimer: (ms, callback) => fake.setTimer(ms, callback),
  });
  return { fake, clock, stall: (ms: number) => (stalledMs += ms) };
}

test('a timer fires on time without stalls, and leaves nothing running', async () => {
  const { fake, clock } = setUp();
  let firedAt: number | undefined;
  clock.setTimer(2000, () => (firedAt = fake.monotonic()));
  clock.setTimer(9000, () => {}).cancel();
  await fake.advance(3000);
  expect([firedAt, clock.stalledMs, fake.pendingTimers]).toEqual([2000, 0, 0]);
});

test('a stall advances the clock by at most 100 ms', async () => {
  const { fake, clock, stall } = setUp();
  clock.setTimer(2000, () => {});
  await fake.advance(500);
  stall(30_000);
  expect(clock.monotonic()).toBe(600);
  await fake.advance(500);
  expect(clock.monotonic()).toBe(1050);
});
