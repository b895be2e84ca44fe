import { EventEmitter } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import type { Clock } from '../../async/clock.ts';
import { AcceptQueue, type Connection } from './accept-queue.ts';
import { drainBacklogInto } from './drain-backlog.ts';

function setUp(clock: Clock = new FakeClock()) {
  const admitted: (Connection & EventEmitter)[] = [];
  const options = { clock, concurrency: { min: 2, max: 16 }, sourceOf: () => '', onShed: () => {} };
  const onConnection = drainBacklogInto(
    new AcceptQueue<Connection & EventEmitter>(options, (each) => admitted.push(each)),
    clock,
  );
  /** Lets one connection arrive in each of `count` event-loop iterations. */
  const arrive = async (count: number) => {
    for (let index = 0; index < count; index++) {
      onConnection(Object.assign(new EventEmitter(), { destroy: () => {} }));
      await nextIteration();
    }
  };
  return { admitted, arrive };
}

test('admits nothing until an iteration passes without a new connection', async () => {
  const { admitted, arrive } = setUp();
  await arrive(10);
  expect(admitted).toHaveLength(0);
  await nextIteration();
  expect(admitted).toHaveLength(2);
});

test('alternates between draining and admission while connections keep arriving, without raising the limit', async () => {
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
  const { admitted, arrive } = setUp(clock);
  while (now < 500) {
    await arrive(5);
    expect(admitted).toHaveLength(0);
    now += 100;
    sweeps.shift()?.();
  }
  await arrive(1);
  expect(admitted).toHaveLength(2);
  const freeSlot = async () => {
    await arrive(1);
    admitted.at(-1)?.emit('close');
    return admitted.length;
  };
  expect([await freeSlot(), await freeSlot()]).toEqual([3, 4]);
  now += 500;
  expect(await freeSlot()).toBe(4);
});
