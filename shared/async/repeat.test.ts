import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { sleep } from './clock.ts';
import { repeat, type Schedule } from './repeat.ts';

/** Runs a task that takes 30 ms, for 300 ms, and returns when it began. */
async function startsOf(schedule: Schedule): Promise<number[]> {
  const clock = new FakeClock();
  const origin = clock.monotonic();
  const stop = new AbortController();
  const starts: number[] = [];
  const ended = repeat({ clock, signal: stop.signal }, schedule, async () => {
    starts.push(clock.monotonic() - origin);
    await sleep(clock, 30);
  });
  await clock.advance(300);
  stop.abort();
  await ended;
  expect(clock.pendingTimers).toBe(0);
  return starts;
}

test('pauses between the end of one run and the start of the next', async () => {
  expect(await startsOf({ everyMs: 100 })).toEqual([0, 130, 260]);
});

test('can wait before the first run', async () => {
  expect(await startsOf({ everyMs: 100, waitsFirst: true })).toEqual([100, 230]);
});

test('asks a function for each pause', async () => {
  const pauses = [10, 50, 1_000];
  expect(await startsOf({ everyMs: () => pauses.shift() ?? 0 })).toEqual([0, 40, 120]);
});
