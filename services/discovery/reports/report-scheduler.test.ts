import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { ReportScheduler } from './report-scheduler.js';

function scheduleMany(
  scheduler: ReportScheduler,
  count: number,
  soonestMs: number,
  perSecond: number,
): number[] {
  return Array.from({ length: count }, () => scheduler.schedule(soonestMs, perSecond));
}

test('who finds a second full comes in the next that is not', () => {
  const told = scheduleMany(new ReportScheduler(new FakeClock()), 5, 10_000, 2);
  expect(told).toEqual([10_000, 10_000, 11_000, 11_000, 12_000]);
});

test('nobody is told to come after twice the time', () => {
  const told = scheduleMany(new ReportScheduler(new FakeClock()), 100, 10_000, 1);
  expect(Math.max(...told)).toBe(19_000);
});

test.each([1_800_000, 3_600_000, 7_200_000])(
  'a second that is over has room again, %i ms later',
  async (ms) => {
    const clock = new FakeClock();
    const scheduler = new ReportScheduler(clock);
    for (let times = 0; times < 5; times++) {
      expect(scheduleMany(scheduler, 2, 10_000, 1)).toEqual([10_000, 11_000]);
      await clock.advance(ms);
    }
  },
);

test('who comes less often than once an hour comes when it likes', () => {
  expect(scheduleMany(new ReportScheduler(new FakeClock()), 3, 7_200_000, 1)).toEqual([
    7_200_000, 7_200_000, 7_200_000,
  ]);
});
