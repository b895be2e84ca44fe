import { expect, test } from 'vitest';
import { FakeClock } from '../../test/fakes/fake-clock.js';
import { identity } from '../../test/fakes/node-events.js';
import { Counters } from './fleet/counters.js';
import { Remembered } from './run/remembered.js';
import { keepTidying } from './tidying.js';

const hourMs = 3_600_000;

test('tables that nobody uses become empty, each at its time', async () => {
  const clock = new FakeClock();
  const counters = new Counters(clock);
  const confirmed = new Remembered<string, true>(clock);
  counters.failed(identity('a'));
  confirmed.set('run', true);
  const tidying = keepTidying(clock, [counters, confirmed]);
  await clock.advance(hourMs);
  expect([counters.size, confirmed.size]).toEqual([1, 0]);
  await clock.advance(hourMs);
  expect(counters.size).toBe(0);
  tidying.cancel();
  expect(clock.pendingTimers).toBe(0);
});
