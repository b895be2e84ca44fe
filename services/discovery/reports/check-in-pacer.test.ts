import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { CheckInPacer } from './check-in-pacer.ts';

test.each([
  { nodes: 20_000, perSecond: Number.POSITIVE_INFINITY, seconds: 300 },
  { nodes: 50_000, perSecond: 200, seconds: 500 },
  { nodes: 20_000, perSecond: 40, seconds: 500 },
  { nodes: 10_000, perSecond: 40, seconds: 300 },
])(
  '$nodes nodes check in every $seconds s at a capacity of $perSecond per second',
  ({ nodes, perSecond, seconds }) => {
    const { nextReportMs } = new CheckInPacer(new FakeClock(), 300_000, { perSecond }).reply(nodes);
    expect(Math.floor(nextReportMs / 1000)).toBe(seconds);
  },
);
