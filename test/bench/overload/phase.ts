// Computes the figures for one phase of the overload benchmark.

import type { Usage } from '../process/usage.ts';
import type { ProbeResults } from '../programs/probes.ts';
import { rounded } from '../statistics.ts';
import type { ReportCounts } from './report-counter.ts';

/** Bucket width of a {@link TimeSeries}. */
const stepSeconds = 5;

/** Reports started, accepted and failed per bucket of {@link stepSeconds}. */
export interface TimeSeries {
  readonly begun: readonly number[];
  readonly taken: readonly number[];
  readonly failed: readonly number[];
}

export interface Phase {
  /** Time until all nodes were known or the phase timed out. */
  readonly seconds: number;
  readonly known: number;
  /** Number of nodes with an accepted report in this phase. */
  readonly heard: number;
  readonly expired: number;
  readonly synced: boolean;
  readonly reports: {
    readonly begun: number;
    readonly taken: number;
    readonly failed: Readonly<Record<string, number>>;
    /** Reports started per second in the busiest bucket, and in each of the two {@link Peaks}. */
    readonly perSecondMost: number;
    readonly perSecondFirst: number;
    readonly perSecondAgain: number;
    readonly mostUnderWay: number;
    /** The longest report interval that discovery assigned. */
    readonly longestPaceSeconds: number;
  };
  readonly discovery: { readonly cores: number; readonly peakMiB: number; readonly lagMs: number };
  /** Maximum event-loop lag of the processes that simulate the nodes. */
  readonly fleetLagMs: number;
  /** Speed of the nodes' clock relative to real time. Below 1 if those processes lagged. */
  readonly fleetPace: number;
  readonly probes: ProbeResults['times'];
}

export interface Observed {
  readonly seconds: number;
  readonly known: number;
  readonly heard: number;
  readonly samples: readonly ReportCounts[];
  readonly probeResults: ProbeResults;
  readonly usage: Usage;
}

export function phaseOf(observed: Observed): Phase {
  const { seconds, known, heard, samples, probeResults, usage } = observed;
  const steps = timeSeriesOf(samples).begun.map((count) => count / stepSeconds);
  const peaks = peaksOf(steps);
  return {
    seconds: rounded(seconds),
    known,
    heard,
    expired: probeResults.watched.expired,
    synced: probeResults.watched.synced,
    reports: {
      begun: sumOf(samples, ({ begun }) => begun),
      taken: sumOf(samples, ({ taken }) => taken),
      failed: failedOf(samples),
      perSecondMost: Math.round(Math.max(0, ...steps)),
      perSecondFirst: Math.round(peaks.first),
      perSecondAgain: Math.round(peaks.again),
      mostUnderWay: Math.max(0, ...bySecond(samples, ({ maxInFlight }) => maxInFlight)),
      longestPaceSeconds: Math.round(maxOf(samples, ({ longestPaceMs }) => longestPaceMs) / 1000),
    },
    discovery: {
      cores: rounded(usage.cpuMs / 1000 / seconds),
      peakMiB: rounded(usage.peakMiB),
      lagMs: probeResults.loopLagMs,
    },
    fleetLagMs: maxOf(samples, ({ lagMs }) => lagMs),
    fleetPace: rounded(
      sumOf(samples, ({ elapsed }) => elapsed.nodesMs) /
        Math.max(
          sumOf(samples, ({ elapsed }) => elapsed.realMs),
          1,
        ),
    ),
    probes: probeResults.times,
  };
}

export function timeSeriesOf(samples: readonly ReportCounts[]): TimeSeries {
  const steps = (of: (counts: ReportCounts) => number) => {
    const seconds = bySecond(samples, of);
    return Array.from({ length: Math.ceil(seconds.length / stepSeconds) }, (_, step) =>
      seconds.slice(step * stepSeconds, (step + 1) * stepSeconds).reduce((sum, count) => sum + count, 0),
    );
  };
  return {
    begun: steps(({ begun }) => begun),
    taken: steps(({ taken }) => taken),
    failed: steps(({ failed }) => Object.values(failed).reduce((sum, count) => sum + count, 0)),
  };
}

/** Traffic counts as calm after this many consecutive buckets at half the peak or less. One low bucket may be noise. */
const calmSteps = 3;

/** The peak rate before traffic first calmed down, and the peak after that, which reveals a repeated storm. */
export interface Peaks {
  readonly first: number;
  readonly again: number;
}

export function peaksOf(steps: readonly number[]): Peaks {
  let first = 0;
  const calm = steps.findIndex((step, index) => {
    first = Math.max(first, step);
    return steps.slice(index, index + calmSteps).every((next) => next < first && next <= first / 2);
  });
  return { first, again: calm === -1 ? 0 : Math.max(...steps.slice(calm)) };
}

/** Sums a value over all processes for each second, starting at the first sample. */
function bySecond(samples: readonly ReportCounts[], of: (counts: ReportCounts) => number): number[] {
  const first = Math.min(...samples.map(({ at }) => at));
  const seconds: number[] = [];
  for (const counts of samples) {
    const second = Math.floor((counts.at - first) / 1000);
    seconds[second] = (seconds[second] ?? 0) + of(counts);
  }
  return Array.from(seconds, (count) => count ?? 0);
}

function sumOf(samples: readonly ReportCounts[], of: (counts: ReportCounts) => number): number {
  return samples.reduce((sum, counts) => sum + of(counts), 0);
}

function maxOf(samples: readonly ReportCounts[], of: (counts: ReportCounts) => number): number {
  return samples.reduce((max, counts) => Math.max(max, of(counts)), 0);
}

function failedOf(samples: readonly ReportCounts[]): Record<string, number> {
  const failed: Record<string, number> = {};
  for (const counts of samples) {
    for (const [cause, count] of Object.entries(counts.failed)) failed[cause] = (failed[cause] ?? 0) + count;
  }
  return failed;
}
