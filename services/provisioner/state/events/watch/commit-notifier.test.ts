import { expect, test } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { FakeEventLog, plain } from '../../../../../test/support/fakes/fake-event-log.ts';
import { CommitNotifier, lingerMs } from './commit-notifier.ts';

function setUp() {
  const log = new FakeEventLog();
  const clock = new FakeClock();
  const notifier = new CommitNotifier(log, clock);
  const flushes: { readonly at: number; readonly last: number }[] = [];
  const subscribe = () =>
    notifier.onFlush(() => flushes.push({ at: clock.monotonic(), last: notifier.flushed }));
  return { log, clock, notifier, flushes, subscribe };
}

test('flushes the first commit after an idle period to every listener immediately', () => {
  const { log, flushes, subscribe } = setUp();
  subscribe();
  subscribe();
  log.append(plain(1));
  const first = { at: 0, last: 1 };
  expect(flushes).toEqual([first, first]);
});

test('flushes a steady stream of small commits once per linger period', async () => {
  const { log, clock, flushes, subscribe } = setUp();
  subscribe();
  for (let ms = 0; ms < 3 * lingerMs; ms += 5) {
    log.append(plain(1));
    await clock.advance(5);
  }
  expect(flushes.map(({ at }) => at)).toEqual([0, lingerMs, 2 * lingerMs, 3 * lingerMs]);
  expect(flushes.at(-1)?.last).toBe(log.last);
  expect(clock.pendingTimers).toBe(0);
});

test('flushes full batches immediately and the remainder after the linger period', async () => {
  const { log, clock, flushes, subscribe } = setUp();
  subscribe();
  for (const events of [1, 200, 55, 10, 600]) {
    log.append(plain(events));
    await clock.advance(10);
  }
  await clock.advance(lingerMs);
  expect(flushes).toEqual([
    { at: 0, last: 1 },
    { at: 30, last: 257 },
    { at: 40, last: 769 },
    { at: 40 + lingerMs, last: 866 },
  ]);
});

test('does not linger once the last listener is removed', () => {
  const { log, clock, notifier, flushes, subscribe } = setUp();
  const unsubscribe = subscribe();
  unsubscribe();
  for (const last of [3, 4, 400]) {
    log.append(plain(last - log.last));
    expect(notifier.flushed).toBe(last);
  }
  expect(flushes).toEqual([]);
  expect(clock.pendingTimers).toBe(0);
});

test('releases its timer and its log listener when closed', () => {
  const { log, clock, notifier, subscribe } = setUp();
  subscribe();
  log.append(plain(1));
  log.append(plain(1));
  expect(clock.pendingTimers).toBe(1);
  notifier.close();
  expect(log.listeners).toBe(0);
  expect(clock.pendingTimers).toBe(0);
});
