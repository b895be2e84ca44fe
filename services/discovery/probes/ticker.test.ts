import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { Ticker } from './ticker.ts';

/** A clock whose timers fire late, as in a busy process. */
class LateClock extends FakeClock {
  lateMs = 0;

  override setTimer(ms: number, callback: () => void) {
    return super.setTimer(ms + this.lateMs, callback);
  }
}

test('does not drift when every timer fires late', async () => {
  const clock = new LateClock();
  clock.lateMs = 30;
  let ticks = 0;
  const ticker = new Ticker(clock, 100, 10, () => ticks++);
  ticker.start();
  await clock.advance(10_030);
  expect(ticks).toBe(100);
});

test('catches up on missed ticks, up to a limit', async () => {
  const clock = new LateClock();
  clock.lateMs = 4950;
  let ticks = 0;
  const ticker = new Ticker(clock, 100, 10, () => ticks++);
  ticker.start();
  clock.lateMs = 0;
  await clock.advance(5050);
  expect(ticks).toBe(10);
  await clock.advance(100);
  expect(ticks).toBe(11);
  ticker.stop();
  expect(clock.pendingTimers).toBe(0);
});
