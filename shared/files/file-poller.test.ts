import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { sleep } from '../async/clock.ts';
import { FilePoller, type PollTrigger } from './file-poller.ts';

/** Creates a poller whose polls take 100 ms and record when they start. */
function create(intervalMs?: number) {
  const clock = new FakeClock();
  const polls: string[] = [];
  class SlowPoller extends FilePoller {
    protected poll(trigger: PollTrigger): Promise<void> {
      polls.push(`${trigger} ${clock.monotonic()}`);
      return sleep(clock, 100);
    }

    override setProblem(problem: string | undefined): boolean {
      return super.setProblem(problem);
    }
  }
  return { clock, polls, poller: new SlowPoller(clock, intervalMs) };
}

test.each([
  [undefined, ['TIMER 1000', 'TIMER 2100']],
  [700, ['TIMER 700', 'TIMER 1500', 'TIMER 2300']],
])('measures the interval %s from the end of the previous poll', async (intervalMs, expected) => {
  const { clock, polls, poller } = create(intervalMs);
  poller.watch();
  await clock.advance(3_000);
  expect(polls).toEqual(expected);
});

test('polls only on request unless it is watching', async () => {
  const { clock, polls, poller } = create();
  await Promise.all([poller.refresh(), clock.advance(5_000)]);
  expect(polls).toEqual(['REFRESH 0']);
});

test('runs a refresh after the poll in progress, and keeps its schedule', async () => {
  const { clock, polls, poller } = create();
  poller.watch();
  await clock.advance(1_050);
  const finishedAt = poller.refresh().then(() => clock.monotonic());
  await clock.advance(2_000);
  expect(await finishedAt).toBe(1_200);
  expect(polls).toEqual(['TIMER 1000', 'REFRESH 1100', 'TIMER 2100']);
});

test.each([
  ['during a poll', 1_050],
  ['between polls', 1_500],
])('stops if it is closed %s', async (_when, ms) => {
  const { clock, polls, poller } = create();
  poller.watch();
  await clock.advance(ms);
  poller.close();
  await clock.advance(5_000);
  expect([polls, clock.pendingTimers]).toEqual([['TIMER 1000'], 0]);
});

test('reports each change of the problem once', () => {
  const { poller } = create();
  const changes = [undefined, 'a', 'a', 'b', undefined, 'b'].map((each) => poller.setProblem(each));
  expect(changes).toEqual([false, true, false, true, true, true]);
  expect(poller.problem).toBe('b');
});
