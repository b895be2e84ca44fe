import { describe, expect, test } from 'vitest';
import { historyGrowthMiB, planOf } from './plan.ts';

const minute = 60_000;
const hour = 60 * minute;

describe.each([
  { durationMs: 10 * minute, rate: 5 },
  { durationMs: hour, rate: 1 },
  { durationMs: 8 * hour, rate: 5 },
  { durationMs: 24 * hour, rate: 20 },
])('$durationMs ms at $rate nodes per second', ({ durationMs, rate }) => {
  const plan = planOf({ durationMs, rate });
  const quarterMs = durationMs / 4;

  test('the first nodes leave and their records expire within the first quarter', () => {
    const { leaveAfterMs, provisionedRetentionMs, holdMs } = plan;
    expect(leaveAfterMs + Math.max(provisionedRetentionMs, holdMs)).toBeLessThan(quarterMs);
  });

  test('the event log and the event ring fill up within the first quarter', () => {
    // Lower bound for a healthy node: queued, started, eight steps and finished.
    expect(plan.maxEvents).toBeLessThan((rate * 11 * quarterMs) / 1000);
    // Each node reports STARTUP, SHUTDOWN and PROVISIONED.
    expect(plan.eventRing).toBeLessThan((rate * 3 * quarterMs) / 1000);
  });

  test('nodes arrive at the requested rate until the end', () => {
    expect(plan.racks * plan.spanMs).toBeGreaterThanOrEqual(durationMs);
    expect((plan.nodesPerRack / plan.spanMs) * 1000).toBeCloseTo(rate, 1);
  });

  test('each quarter has at least 20 samples', () => {
    expect(quarterMs / plan.everyMs).toBeGreaterThanOrEqual(20);
  });
});

test('expects the host history to grow for two hours or until its size limit', () => {
  expect(historyGrowthMiB({ durationMs: 8 * hour, rate: 5 })).toBe(0);
  expect(historyGrowthMiB({ durationMs: hour, rate: 5 })).toBeCloseTo((5 * 1_800 * 2) / 1024);
  expect(historyGrowthMiB({ durationMs: 4 * hour, rate: 5 })).toBeCloseTo((5 * 1_800 * 2) / 1024);
  expect(historyGrowthMiB({ durationMs: 4 * hour, rate: 100 })).toBe(0);
});
