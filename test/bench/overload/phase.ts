// What happened in one part of an overload, in figures.

import type { Cost } from '../process/usage.js';
import type { Seen } from '../programs/probes.js';
import { rounded } from '../statistics.js';
import type { Tally } from './report-counter.js';

/** How finely what happened over time is told: seconds. */
const stepSeconds = 5;

/** What happened over time, a number for each {@link stepSeconds}. */
export interface Course {
  readonly begun: readonly number[];
  readonly taken: readonly number[];
  readonly failed: readonly number[];
}

export interface Phase {
  /** Until all nodes were known, or until the patience was over. */
  readonly seconds: number;
  readonly known: number;
  /** Nodes that had a report taken since it began. */
  readonly heard: number;
  readonly expired: number;
  readonly synced: boolean;
  readonly reports: {
    readonly begun: number;
    readonly taken: number;
    readonly failed: Readonly<Record<string, number>>;
    /** Of them all in one step of the course: the most, and the {@link Peaks}. */
    readonly perSecondMost: number;
    readonly perSecondFirst: number;
    readonly perSecondAgain: number;
    readonly mostUnderWay: number;
    /** The longest time after which a node was asked to report again. */
    readonly longestPaceSeconds: number;
  };
  readonly discovery: { readonly cores: number; readonly peakMiB: number; readonly lagMs: number };
  /** How late the processes were that play the nodes. */
  readonly fleetLagMs: number;
  /** How fast the nodes' time passed: 1 as for everybody else, less where those processes were late. */
  readonly fleetPace: number;
  readonly probes: Seen['times'];
}

export interface Observed {
  readonly seconds: number;
  readonly known: number;
  readonly heard: number;
  readonly tallies: readonly Tally[];
  readonly seen: Seen;
  readonly cost: Cost;
}

export function phaseOf(observed: Observed): Phase {
  const { seconds, known, heard, tallies, seen, cost } = observed;
  const steps = courseOf(tallies).begun.map((count) => count / stepSeconds);
  const peaks = peaksOf(steps);
  return {
    seconds: rounded(seconds),
    known,
    heard,
    expired: seen.watched.expired,
    synced: seen.watched.synced,
    reports: {
      begun: sumOf(tallies, ({ begun }) => begun),
      taken: sumOf(tallies, ({ taken }) => taken),
      failed: failedOf(tallies),
      perSecondMost: Math.round(Math.max(0, ...steps)),
      perSecondFirst: Math.round(peaks.first),
      perSecondAgain: Math.round(peaks.again),
      mostUnderWay: Math.max(0, ...bySecond(tallies, ({ mostUnderWay }) => mostUnderWay)),
      longestPaceSeconds: Math.round(mostOf(tallies, ({ longestPaceMs }) => longestPaceMs) / 1000),
    },
    discovery: {
      cores: rounded(cost.cpuMs / 1000 / seconds),
      peakMiB: rounded(cost.peakMiB),
      lagMs: seen.loopLagMs,
    },
    fleetLagMs: mostOf(tallies, ({ lagMs }) => lagMs),
    fleetPace: rounded(
      sumOf(tallies, ({ passed }) => passed.nodesMs) /
        Math.max(
          sumOf(tallies, ({ passed }) => passed.realMs),
          1,
        ),
    ),
    probes: seen.times,
  };
}

export function courseOf(tallies: readonly Tally[]): Course {
  const steps = (of: (tally: Tally) => number) => {
    const seconds = bySecond(tallies, of);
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

/** For so long in a row nodes come half as fast as before where it has become calm: steps. One alone is chance. */
const calmSteps = 3;

/** The most until it became calm for the first time, and the most from then on: a storm that comes again. */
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

/** Of all processes together, a number for each second from the first on. */
function bySecond(tallies: readonly Tally[], of: (tally: Tally) => number): number[] {
  const first = Math.min(...tallies.map(({ at }) => at));
  const seconds: number[] = [];
  for (const tally of tallies) {
    const second = Math.floor((tally.at - first) / 1000);
    seconds[second] = (seconds[second] ?? 0) + of(tally);
  }
  return Array.from(seconds, (count) => count ?? 0);
}

function sumOf(tallies: readonly Tally[], of: (tally: Tally) => number): number {
  return tallies.reduce((sum, tally) => sum + of(tally), 0);
}

function mostOf(tallies: readonly Tally[], of: (tally: Tally) => number): number {
  return tallies.reduce((most, tally) => Math.max(most, of(tally)), 0);
}

function failedOf(tallies: readonly Tally[]): Record<string, number> {
  const failed: Record<string, number> = {};
  for (const tally of tallies) {
    for (const [why, count] of Object.entries(tally.failed)) failed[why] = (failed[why] ?? 0) + count;
  }
  return failed;
}
