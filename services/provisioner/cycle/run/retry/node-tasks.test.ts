import { expect, test, vi } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { identity } from '../../../../../test/support/node-events.ts';
import { type NodeTask, NodeTasks } from './node-tasks.ts';

const busy = async () => ({ why: 'busy', isTransient: true });

function setUp() {
  const clock = new FakeClock();
  const tasks = new NodeTasks({ clock, random: () => 0.5, signal: new AbortController().signal });
  const start = (name: string, attempt: NodeTask['attempt'] = busy) => {
    const task = {
      backoff: { initialMs: 1_000, maxMs: 60_000 },
      isWanted: vi.fn(() => true),
      attempt: vi.fn(attempt),
      mayRetry: (attempts: number) => attempts < 3,
      onFailed: vi.fn(),
    };
    tasks.start(identity(name), task);
    return task;
  };
  return { clock, tasks, start };
}

test('retries a transient failure with backoff, up to the limit', async () => {
  const { clock, start } = setUp();
  const task = start('n1');
  await clock.advance(2_999);
  expect(task.attempt).toHaveBeenCalledTimes(2);
  await clock.advance(1);
  expect([task.onFailed.mock.calls, clock.pendingTimers]).toEqual([[['busy']], 0]);
});

test('does not retry a success or an unexpected error', async () => {
  const { clock, start } = setUp();
  const started = [start('n1', async () => undefined), start('n2', () => Promise.reject(new Error('bug')))];
  await clock.advance(0);
  expect(started.map((task) => task.onFailed.mock.calls)).toEqual([[], [['bug']]]);
  expect(clock.pendingTimers).toBe(0);
});

test('silently ends a task that is replaced, cancelled or no longer wanted', async () => {
  const { clock, tasks, start } = setUp();
  const [replaced, cancelled, unwanted] = [start('n1'), start('n1'), start('n2')];
  await clock.advance(0);
  tasks.cancel(identity('n1'));
  unwanted.isWanted.mockReturnValue(false);
  await clock.advance(60_000);
  for (const task of [replaced, cancelled, unwanted]) {
    expect(task.attempt).toHaveBeenCalledOnce();
    expect(task.onFailed).not.toHaveBeenCalled();
  }
});
