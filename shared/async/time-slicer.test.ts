import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { TimeSlicer } from './time-slicer.ts';

/** Sets up a slicer whose clock and event-loop iterations the test controls. */
function setUp() {
  let now = 0;
  const clock = new FakeClock();
  clock.monotonic = () => now;
  const deferred: (() => void)[] = [];
  const slicer = new TimeSlicer(clock, (callback) => deferred.push(callback));
  const done: string[] = [];
  const work = (name: string, ms = 0) => {
    void slicer.run(() => {
      done.push(name);
      now += ms;
    });
  };
  const iteration = () => {
    deferred.shift()?.();
    return done.splice(0);
  };
  return { slicer, work, iteration, deferred };
}

test('runs quick tasks in one iteration, in FIFO order', () => {
  const { work, iteration, deferred } = setUp();
  for (const name of ['a', 'b', 'c']) work(name);
  expect(iteration()).toEqual(['a', 'b', 'c']);
  expect(deferred).toEqual([]);
});

test('defers the remaining tasks when the time budget is used up', () => {
  const { work, iteration, deferred } = setUp();
  for (const name of ['a', 'b', 'c', 'd', 'e']) work(name, 1);
  expect(iteration()).toEqual(['a', 'b']);
  work('f', 1);
  expect(iteration()).toEqual(['c', 'd']);
  expect(iteration()).toEqual(['e', 'f']);
  expect(deferred).toEqual([]);
});

test('rejects for a task that throws, and still runs the next one', async () => {
  const { slicer, work, iteration } = setUp();
  const failed = slicer.run(() => {
    throw new Error('disk');
  });
  work('b');
  const rejected = expect(failed).rejects.toThrow('disk');
  expect(iteration()).toEqual(['b']);
  await rejected;
});
