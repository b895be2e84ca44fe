import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import type { Clock } from '../../async/clock.ts';
import { AcceptQueue } from './accept-queue.ts';

class FakeConnection extends EventEmitter {
  readonly source: string;
  closed = false;

  constructor(source: string) {
    super();
    this.source = source;
  }

  destroy(): void {
    this.closed = true;
    this.emit('close');
  }
}

function setUp(min = 2, max = min) {
  const clock = new FakeClock();
  const admitted: FakeConnection[] = [];
  const counts = { shed: 0 };
  const queue = new AcceptQueue<FakeConnection>(
    {
      clock,
      concurrency: { min, max },
      sourceOf: ({ source }) => source,
      onShed: () => {
        counts.shed++;
      },
    },
    (connection) => admitted.push(connection),
  );
  const enter = (source = 'a') => {
    const connection = new FakeConnection(source);
    queue.enter(connection);
    return connection;
  };
  return { clock, queue, admitted, counts, enter };
}

test('admits connections up to the limit, then in order as others close', () => {
  const { admitted, enter } = setUp(2);
  const [first, second, third, fourth] = [enter(), enter(), enter(), enter()];
  expect(admitted).toEqual([first, second]);
  second.destroy();
  expect(admitted).toEqual([first, second, third]);
  first.destroy();
  expect(admitted).toEqual([first, second, third, fourth]);
});

test('frees the slot of a released connection at once', () => {
  const { queue, admitted, enter } = setUp(2);
  const [first, second, third] = [enter(), enter(), enter(), enter()];
  queue.release((connection) => connection === second);
  expect(admitted).toEqual([first, second, third]);
});

test('frees the slot of a long-lived connection after one second', async () => {
  const { clock, admitted, enter } = setUp(1);
  const [longLived, next] = [enter(), enter()];
  await clock.advance(900);
  expect(admitted).toEqual([longLived]);
  await clock.advance(100);
  expect(admitted).toEqual([longLived, next]);
  expect(longLived.closed).toBe(false);
  expect(clock.pendingTimers).toBe(0);
});

test('does not count event-loop lag towards the slot timeout', () => {
  let now = 0;
  const sweeps: (() => void)[] = [];
  const clock: Clock = {
    now: () => now,
    monotonic: () => now,
    setTimer: (_ms, sweep) => {
      sweeps.push(sweep);
      return { cancel: () => {} };
    },
  };
  const admitted: FakeConnection[] = [];
  const options = { clock, concurrency: { min: 1, max: 1 }, sourceOf: () => '', onShed: () => {} };
  const queue = new AcceptQueue<FakeConnection>(options, (connection) => admitted.push(connection));
  const [slow, next] = [new FakeConnection('a'), new FakeConnection('a')];
  for (const connection of [slow, next]) queue.enter(connection);
  for (let sweep = 0; sweep < 3; sweep++) {
    now += 600;
    sweeps.shift()?.();
  }
  expect(admitted).toEqual([slow]);
  slow.destroy();
  expect(admitted).toEqual([slow, next]);
});

test('sheds and counts connections that have waited two seconds', async () => {
  const { clock, admitted, counts, enter } = setUp(1);
  const all = Array.from({ length: 10 }, () => enter());
  await clock.advance(2200);
  expect(admitted).toEqual(all.slice(0, 3));
  expect(all.slice(3).every(({ closed }) => closed)).toBe(true);
  expect(counts.shed).toBe(7);
  expect(clock.pendingTimers).toBe(0);
});

test('serves sources round-robin', () => {
  const { admitted, enter } = setUp(1);
  for (let index = 0; index < 100; index++) enter('many');
  enter('b');
  enter('c');
  for (let turn = 0; turn < 5; turn++) admitted.at(-1)?.destroy();
  expect(admitted.map(({ source }) => source)).toEqual(['many', 'many', 'b', 'c', 'many', 'many']);
});

test('sheds the oldest connection of the busiest source when the queue is full', () => {
  const { admitted, counts, enter } = setUp(1);
  const [, oldest] = Array.from({ length: 4096 }, () => enter('many'));
  const other = enter('b');
  expect(counts.shed).toBe(0);
  enter('c');
  expect(counts.shed).toBe(1);
  expect(oldest?.closed).toBe(true);
  expect(other.closed).toBe(false);
  for (let turn = 0; turn < 2; turn++) admitted.at(-1)?.destroy();
  expect(admitted.at(-1)).toBe(other);
});

test('close() destroys waiting connections and keeps admitted ones', async () => {
  const { clock, queue, admitted, enter } = setUp(1);
  const [first, second] = [enter(), enter()];
  queue.close();
  expect([first.closed, second.closed]).toEqual([false, true]);
  expect(clock.pendingTimers).toBe(0);
  first.destroy();
  expect(admitted).toEqual([first]);
});

test('raises the limit while connections wait, and lowers it when the event loop lags', () => {
  let now = 0;
  const sweeps: (() => void)[] = [];
  const clock: Clock = {
    now: () => now,
    monotonic: () => now,
    setTimer: (_ms, sweep) => {
      sweeps.push(sweep);
      return { cancel: () => {} };
    },
  };
  const admitted = new Set<FakeConnection>();
  const options = { clock, concurrency: { min: 4, max: 16 }, sourceOf: () => '', onShed: () => {} };
  const queue = new AcceptQueue<FakeConnection>(options, (connection) => {
    admitted.add(connection);
    connection.once('close', () => admitted.delete(connection));
  });
  const sweepAfter = (ms: number) => {
    now += ms;
    sweeps.shift()?.();
    return admitted.size;
  };
  for (let index = 0; index < 100; index++) queue.enter(new FakeConnection('a'));
  expect(admitted.size).toBe(4);
  expect([100, 100, 100, 100, 100, 100, 100].map(sweepAfter)).toEqual([5, 7, 9, 12, 15, 16, 16]);
  // A lower limit closes no admitted connections. It only delays new admissions.
  expect(sweepAfter(300)).toBe(16);
  for (const connection of [...admitted].slice(0, 8)) connection.destroy();
  expect(admitted.size).toBe(11);
  expect([300, 300].map(sweepAfter)).toEqual([11, 11]);
  for (const connection of [...admitted]) connection.destroy();
  expect(admitted.size).toBe(4);
});
