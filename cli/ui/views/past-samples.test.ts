import { expect, test } from 'vitest';
import { Event, EventType, RunFinished } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { chartPeriodMs } from '../protocol.ts';
import { pastSamples } from './past-samples.ts';

const now = 10 * chartPeriodMs;
const event = (secondsAgo: number, identity: string, type: EventType) =>
  Event.create({ time: new Date(now - secondsAgo * 1000), identity, type });

test('counts the queue back from the status, including nodes that were queued before the oldest event', () => {
  const details = { $case: 'runFinished', value: RunFinished.create({ outcome: Outcome.FAILED }) } as const;
  const events = [
    event(14, 'a', EventType.HOST_QUEUED),
    event(9, 'a', EventType.RUN_STARTED),
    event(8, 'earlier', EventType.RUN_STARTED),
    { ...event(4, 'a', EventType.RUN_FINISHED), details },
    event(3, 'held', EventType.HOST_RELEASED),
    event(2, 'b', EventType.NODE_CONFIRMED),
  ];
  const status = GetStatusResponse.fromPartial({ queue: { entries: 5 }, workers: { busy: 1 } });
  expect(pastSamples(events, status, now)).toMatchObject([
    { queued: 6, running: 0, confirmed: 0, failed: 0 },
    { queued: 7, running: 0, confirmed: 0, failed: 0 },
    { queued: 5, running: 2, confirmed: 0, failed: 0 },
    { queued: 5, running: 1, confirmed: 0.2, failed: 0.2, time: now - 1 },
  ]);
});

test('covers the whole period for a quiet site, and nothing for an empty log', () => {
  const status = GetStatusResponse.create();
  const samples = pastSamples([event(3600, 'a', EventType.NODE_CONFIRMED)], status, now);
  expect(samples[0]?.time).toBe(now - 1 - chartPeriodMs);
  expect(samples.every(({ confirmed }) => confirmed === 0)).toBe(true);
  expect(pastSamples([], status, now)).toEqual([]);
});
