import { expect, test } from 'vitest';
import { type Phase, peaksOf } from './phase.ts';
import type { Times } from './probe-times.ts';
import { verdictOf } from './verdict.ts';

const answered: Times = { count: 10, failed: 0, late: 0, p50: 5, p99: 20, max: 30 };

function phase(overrides: { steps?: readonly number[]; times?: Partial<Times>; known?: number } = {}): Phase {
  const { first, again } = peaksOf(overrides.steps ?? [100, 10]);
  const times = { ...answered, ...overrides.times };
  return {
    seconds: 10,
    known: overrides.known ?? 100,
    heard: 100,
    expired: 1,
    synced: true,
    reports: {
      ...{ begun: 100, taken: 100, failed: {}, mostUnderWay: 10, longestPaceSeconds: 10 },
      ...{ perSecondMost: Math.max(first, again), perSecondFirst: first, perSecondAgain: again },
    },
    discovery: { cores: 0.5, peakMiB: 100, lagMs: 10 },
    fleetLagMs: 10,
    fleetPace: 1,
    probes: { health: times, listNodes: times, readyz: times, metrics: times, getStatus: times },
  };
}

test.each([
  [[], { first: 0, again: 0 }],
  [[0, 0], { first: 0, again: 0 }],
  [[50, 80, 60], { first: 80, again: 0 }],
  [[50, 80, 40, 30], { first: 80, again: 40 }],
  [[50, 20, 80, 30], { first: 80, again: 30 }],
  [[50, 20, 10, 20, 80], { first: 50, again: 80 }],
])('finds the peaks of %j: %j', (steps, peaks) => {
  expect(peaksOf(steps)).toEqual(peaks);
});

test('passes if all probes succeeded, all nodes were known and no storm recurred', () => {
  const phases = {
    arrival: phase(),
    steady: phase({ steps: [20, 10, 20] }),
    discoveryAway: phase({ known: 0 }),
  };
  expect(verdictOf(phases, 100)).toEqual({
    slowestDiscoveryMs: 30,
    slowestProvisionerMs: 30,
    unanswered: 0,
    answeredWithinASecond: true,
    allKnown: true,
    expired: 3,
    peaksFall: true,
  });
});

test('detects a second, higher peak', () => {
  expect(verdictOf({ discoveryBack: phase({ steps: [50, 20, 20, 20, 80] }) }, 100).peaksFall).toBe(false);
});

test.each([{ count: 0, max: 0 }, { failed: 1 }, { max: 1001 }])('fails the latency check for %j', (times) => {
  expect(verdictOf({ arrival: phase({ times }) }, 100).answeredWithinASecond).toBe(false);
});

test('ignores failed probes only for the service that is down', () => {
  const failing = phase({ times: { failed: 1 } });
  expect(verdictOf({ discoveryAway: failing }, 100).unanswered).toBe(1);
  expect(verdictOf({ provisionerAway: failing }, 100).unanswered).toBe(4);
});

test('reports a node that is missing at the end of a phase', () => {
  expect(verdictOf({ arrival: phase({ known: 99 }) }, 100).allKnown).toBe(false);
});
