import { describe, expect, test } from 'vitest';
import { Samples } from './launch/scrape.ts';
import { initialProgress, ProgressTracker, readProgress } from './progress.ts';

const scraped = new Samples(`
# HELP slipway_provisioner_hosts hosts
slipway_provisioner_hosts{state="QUEUED",site="demo"} 7
slipway_provisioner_hosts{state="RUNNING",site="demo"} 3
slipway_provisioner_confirmed_total{site="demo"} 15
slipway_provisioner_bindings{site="demo"} 21
slipway_provisioner_confirmations_missed_total{site="demo"} 1
slipway_provisioner_runs_total{outcome="FAILED",reason="UNREACHABLE",site="demo"} 1
slipway_provisioner_runs_total{outcome="FAILED",reason="HELPER_EXIT",site="demo"} 4
slipway_provisioner_runs_total{outcome="FAILED",reason="KEY_INVALID",site="demo"} 0
slipway_provisioner_runs_total{outcome="DEFERRED",reason="",site="demo"} 6
slipway_provisioner_runs_total{outcome="SHUT_DOWN",reason="",site="demo"} 8
slipway_provisioner_runs_total{outcome="PROVISIONED",reason="",site="demo"} 18
`);

test("reads progress from the provisioner's metrics", () => {
  expect(readProgress(scraped)).toEqual({
    queued: 7,
    running: 3,
    restarting: 2,
    confirmed: 15,
    bound: 21,
    missed: 1,
    shutDown: 8,
    deferredRuns: 6,
    failedRuns: 5,
    reasons: new Map([
      ['UNREACHABLE', 1],
      ['HELPER_EXIT', 4],
    ]),
  });
});

describe('the demo is finished', () => {
  test('when every node is confirmed', () => {
    const tracker = new ProgressTracker(25);
    expect(tracker.isFinished(initialProgress)).toBe(false);
    expect(tracker.isFinished({ ...initialProgress, confirmed: 24, failedRuns: 1 })).toBe(false);
    expect(tracker.isFinished({ ...initialProgress, confirmed: 25, failedRuns: 1 })).toBe(true);
  });

  test('when the remaining nodes have had two unsuccessful runs each since the last confirmation', () => {
    const tracker = new ProgressTracker(25);
    const later = { ...initialProgress, confirmed: 23, failedRuns: 9 };
    expect(tracker.isFinished(later)).toBe(false);
    expect(tracker.isFinished({ ...later, failedRuns: 12 })).toBe(false);
    expect(tracker.isFinished({ ...later, failedRuns: 12, restarting: 1, deferredRuns: 1 })).toBe(false);
    expect(tracker.isFinished({ ...later, failedRuns: 12, deferredRuns: 1 })).toBe(true);
  });

  test('when the remaining nodes were shut down or missed their confirmation', () => {
    const tracker = new ProgressTracker(25);
    expect(tracker.isFinished({ ...initialProgress, confirmed: 20, shutDown: 4 })).toBe(false);
    expect(tracker.isFinished({ ...initialProgress, confirmed: 20, shutDown: 4, missed: 1 })).toBe(true);
  });
});
