import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { ReportScheduler } from './report-scheduler.ts';

function scheduleMany(
  scheduler: ReportScheduler,
  count: number,
  minDelayMs: number,
  perSecond: number,
): number[] {
  return Array.from({ length: count }, () => scheduler.schedule(minDelayMs, perSecond));
}

test('uses the next free slot if one is full', () => {
  const delays = scheduleMany(new ReportScheduler(new FakeClock()), 5, 10_000, 2);
  expect(delays).toEqual([10_000, 10_000, 11_000, 11_000, 12_000]);
});

test('never schedules beyond twice the minimum delay', () => {
  const delays = scheduleMany(new ReportScheduler(new FakeClock()), 100, 10_000, 1);
  expect(Math.max(...delays)).toBe(19_000);
});

test.each([1_800_000, 3_600_000, 7_200_000])('reuses past slots %i ms later', async (ms) => {
  const clock = new FakeClock();
  const scheduler = new ReportScheduler(clock);
  for (let times = 0; times < 5; times++) {
    expect(scheduleMany(scheduler, 2, 10_000, 1)).toEqual([10_000, 11_000]);
    await clock.advance(ms);
  }
});

test('does not spread delays that are longer than an hour', () => {
  expect(scheduleMany(new ReportScheduler(new FakeClock()), 3, 7_200_000, 1)).toEqual([
    7_200_000, 7_200_000, 7_200_000,
  ]);
});
