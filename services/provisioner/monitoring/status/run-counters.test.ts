import { expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import { RunCounters } from './run-counters.ts';

it('counts runs by outcome and reason, and computes their rates', () => {
  const counters = new RunCounters(new FakeClock());
  const failed = { outcome: 'FAILED', reason: 'UNREACHABLE' } as const;
  for (const over of [{}, failed, failed, { outcome: 'UPGRADE_FAILED', reason: 'UPGRADE_LOOP' } as const]) {
    counters.publish(event('RUN_FINISHED', over));
  }
  counters.sighted();
  expect(counters.outcomes).toEqual([
    { outcome: 'FAILED', reason: 'UNREACHABLE', count: 2 },
    { outcome: 'PROVISIONED', reason: '', count: 1 },
    { outcome: 'UPGRADE_FAILED', reason: 'UPGRADE_LOOP', count: 1 },
  ]);
  expect(counters.perSecond).toEqual({ sightings: 1, runs: 4, provisioned: 1, failed: 3, confirmed: 0 });
});

it('counts confirmations and dropped sightings', () => {
  const counters = new RunCounters(new FakeClock());
  counters.publish(event('NODE_CONFIRMED'));
  counters.publish(event('CONFIRMATION_MISSED'));
  for (const count of [12, 3]) counters.publish(event('HOST_DROPPED', { count }));
  expect([counters.confirmed, counters.missed, counters.dropped]).toEqual([1, 1, 15]);
});
