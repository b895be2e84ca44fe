// Decides whether a figure is flat: its median in the last quarter of the test is no worse than in the second quarter,
// within a tolerance. The first quarter is the warm-up.

import { median } from '../../statistics.ts';

export interface Reading {
  /** Time since the start of the test. */
  readonly atMs: number;
  readonly value: number;
}

export interface Tolerance {
  /** The direction that counts as a regression. */
  readonly worse: 'RISES' | 'FALLS';
  /** Relative tolerance, as a fraction of the second quarter's median. */
  readonly share: number;
  /** Additional absolute tolerance in the figure's unit, which covers noise in small values. */
  readonly plus: number;
}

/** UNKNOWN means that one of the two quarters has too few readings. */
export type Verdict = 'FLAT' | 'RISES' | 'FALLS' | 'UNKNOWN';

export interface Finding {
  /** Medians of the second and the last quarter. */
  readonly second: number;
  readonly last: number;
  /** The limit for the last quarter's median. */
  readonly bound: number;
  readonly verdict: Verdict;
}

/** Minimum readings per quarter for a meaningful median. */
export const minReadings = 5;

/** @param durationMs the time that the test actually ran */
export function checkFlatness(
  readings: readonly Reading[],
  durationMs: number,
  { worse, share, plus }: Tolerance,
): Finding {
  const quarter = (number: number) =>
    readings
      .filter(({ atMs }) => Math.min(3, Math.floor((4 * atMs) / durationMs)) === number)
      .map(({ value }) => value);
  const [secondValues, lastValues] = [quarter(1), quarter(3)];
  const [second, last] = [median(secondValues), median(lastValues)];
  const tolerance = share * Math.abs(second) + plus;
  const bound = worse === 'RISES' ? second + tolerance : second - tolerance;
  const isWorse = worse === 'RISES' ? last > bound : last < bound;
  const isKnown = Math.min(secondValues.length, lastValues.length) >= minReadings;
  return { second, last, bound, verdict: !isKnown ? 'UNKNOWN' : isWorse ? worse : 'FLAT' };
}
