import { expect, test } from 'vitest';
import { Waiting } from '../../../../shared/waiting.js';
import { FakeClock, settle } from '../../../../test/fakes/fake-clock.js';
import { FakeEventLog, plain } from '../../../../test/fakes/fake-event-log.js';
import { Commits, paceMs } from './commits.js';

function setUp() {
  const log = new FakeEventLog();
  const clock = new FakeClock();
  const commits = new Commits(log, clock);
  const told: { readonly at: number; readonly last: number }[] = [];
  const follow = async () => {
    const waiting = new Waiting(new AbortController().signal);
    for (;;) {
      await commits.next(waiting);
      told.push({ at: clock.monotonic(), last: commits.told });
    }
  };
  return { log, clock, commits, told, follow };
}

test('whoever waits is told at once of the first commit after a quiet time', async () => {
  const { log, told, follow } = setUp();
  void follow();
  void follow();
  log.append(plain(1));
  await settle();
  const first = { at: 0, last: 1 };
  expect(told).toEqual([first, first]);
});

test('while commit follows commit, they are told of several together, of the last in time', async () => {
  const { log, clock, told, follow } = setUp();
  void follow();
  for (let ms = 0; ms < 1_000; ms += 5) {
    log.append(plain(1));
    await clock.advance(5);
  }
  await clock.advance(100);
  const spans = told.slice(1).map(({ at }, index) => at - (told[index]?.at ?? 0));
  expect(told.length).toBeGreaterThanOrEqual(10);
  expect(Math.min(...spans)).toBeGreaterThanOrEqual(100);
  expect(told.at(-1)?.last).toBe(log.last);
  expect(clock.pendingTimers).toBe(0);
});

test('a full message is told of at once, and what is more than that in time', async () => {
  const { log, clock, told, follow } = setUp();
  void follow();
  log.append(plain(1));
  await clock.advance(10);
  for (const events of [200, 55, 10, 600]) {
    log.append(plain(events));
    await clock.advance(10);
  }
  await clock.advance(100);
  expect(told).toEqual([
    { at: 0, last: 1 },
    { at: 30, last: 257 },
    { at: 40, last: 769 },
    { at: 140, last: 866 },
  ]);
});

test('the more of them there are, the longer is gathered for them, but never for more than half a second', () => {
  expect([0, 1, 10, 40, 100, 200, 1_000].map(paceMs)).toEqual([0, 100, 100, 200, 500, 500, 500]);
});

test('many are told less often', async () => {
  const { log, clock, told, follow } = setUp();
  for (let waiting = 0; waiting < 100; waiting += 1) void follow();
  for (let ms = 0; ms < 900; ms += 5) {
    log.append(plain(1));
    await clock.advance(5);
  }
  expect(told.length).toBe(100 * 3);
});

test('what fills no message waits for more, also while all are still at the last one', async () => {
  const { log, clock, commits } = setUp();
  const { signal } = new AbortController();
  const waits = Array.from({ length: 100 }, () => commits.next(new Waiting(signal)));
  log.append(plain(1));
  await Promise.all(waits);
  log.append(plain(300));
  await clock.advance(340);
  expect(commits.told).toBe(257);
  await clock.advance(10);
  expect(commits.told).toBe(301);
});

test.each([
  { committedAfterMs: 0, toldAt: 400 },
  { committedAfterMs: 200, toldAt: 200 },
  { committedAfterMs: 900, toldAt: 125 },
])(
  'what has waited $committedAfterMs ms for its commit waits so much less for more',
  async ({ committedAfterMs, toldAt }) => {
    const { log, clock, told, follow } = setUp();
    for (let waiting = 0; waiting < 100; waiting += 1) void follow();
    log.append(plain(1));
    await clock.advance(50);
    log.since = clock.monotonic() - committedAfterMs;
    log.append(plain(1));
    await clock.advance(1_000);
    expect(told.at(-1)).toEqual({ at: toldAt, last: 2 });
  },
);

test('where nobody waits, all may be told at any time', () => {
  const { log, clock, commits } = setUp();
  for (const last of [3, 4, 400]) {
    log.append(plain(last - log.last));
    expect(commits.told).toBe(last);
  }
  expect(clock.pendingTimers).toBe(0);
});

test('whoever waits hears of its end, and nothing of it stays', async () => {
  const { log, clock, commits } = setUp();
  const end = new AbortController();
  const waiting = new Waiting(end.signal);
  const wait = commits.next(waiting);
  end.abort(new Error('gone'));
  await expect(wait).rejects.toThrow('gone');
  await expect(commits.next(waiting)).rejects.toThrow('gone');
  log.append(plain(1));
  log.append(plain(1));
  expect(commits.told).toBe(2);
  commits.close();
  expect(log.listeners).toBe(0);
  expect(clock.pendingTimers).toBe(0);
});

test('they are told nothing where their waiting is ended before', async () => {
  const { log, commits } = setUp();
  const waiting = new Waiting(new AbortController().signal);
  const wait = commits.next(waiting);
  waiting.end();
  await wait;
  log.append(plain(1));
  expect(commits.told).toBe(1);
});
