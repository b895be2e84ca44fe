import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { checkFlatness, minReadings, type Tolerance } from './flatness.ts';

const durationMs = 40_000;

/** Builds ten readings per quarter. */
function series(read: (quarter: number, index: number) => number) {
  return Array.from({ length: 40 }, (_, index) => ({
    atMs: index * 1_000,
    value: read(Math.floor(index / 10), index % 10),
  }));
}

const tenth: Tolerance = { worse: 'RISES', share: 0.1, plus: 5 };

describe('a figure that must not rise', () => {
  test('is FLAT up to its tolerance and RISES above it', () => {
    const upTo = (last: number) =>
      checkFlatness(
        series((quarter) => (quarter === 3 ? last : 100)),
        durationMs,
        tenth,
      );
    expect(upTo(115)).toEqual({ second: 100, last: 115, bound: 115, verdict: 'FLAT' });
    expect(upTo(115.1)).toMatchObject({ last: 115.1, bound: 115, verdict: 'RISES' });
    expect(upTo(10)).toMatchObject({ verdict: 'FLAT' });
  });

  test('may rise during the first quarter', () => {
    const filling = series((quarter, index) => (quarter === 0 ? index * 100 : 1_000));
    expect(checkFlatness(filling, durationMs, tenth)).toMatchObject({ verdict: 'FLAT' });
  });

  test('RISES with a slow, steady leak', () => {
    const leaking = series((quarter, index) => 100 + quarter * 10 + index);
    expect(checkFlatness(leaking, durationMs, tenth)).toMatchObject({
      second: 114.5,
      last: 134.5,
      verdict: 'RISES',
    });
  });

  test('is FLAT despite occasional spikes', () => {
    const peaks = series((quarter, index) => (quarter === 3 && index > 6 ? 10_000 : 100));
    expect(checkFlatness(peaks, durationMs, tenth)).toMatchObject({ last: 100, verdict: 'FLAT' });
  });

  test('may rise from 0 by the absolute tolerance', () => {
    const from0 = (last: number) =>
      checkFlatness(
        series((quarter) => (quarter === 3 ? last : 0)),
        durationMs,
        tenth,
      );
    expect(from0(5)).toMatchObject({ verdict: 'FLAT' });
    expect(from0(6)).toMatchObject({ verdict: 'RISES' });
  });
});

test('a figure that must not fall FALLS below its tolerance and may rise freely', () => {
  const to = (last: number) =>
    checkFlatness(
      series((quarter) => (quarter === 3 ? last : 100)),
      durationMs,
      {
        worse: 'FALLS',
        share: 0.1,
        plus: 5,
      },
    );
  expect(to(85)).toEqual({ second: 100, last: 85, bound: 85, verdict: 'FLAT' });
  expect(to(84)).toMatchObject({ verdict: 'FALLS' });
  expect(to(1_000)).toMatchObject({ verdict: 'FLAT' });
});

test('reports UNKNOWN if the second or last quarter has too few readings', () => {
  const without = (quarter: number, left: number) =>
    series(() => 1).filter(({ atMs }, index) => Math.floor(atMs / 10_000) !== quarter || index % 10 < left);
  for (const quarter of [1, 3]) {
    const verdict = (left: number) => checkFlatness(without(quarter, left), durationMs, tenth).verdict;
    expect(verdict(minReadings - 1)).toBe('UNKNOWN');
    expect(verdict(minReadings)).toBe('FLAT');
  }
  expect(checkFlatness([], durationMs, tenth).verdict).toBe('UNKNOWN');
});

test('counts a reading after the end as part of the last quarter', () => {
  const late = series(() => 1).map(({ atMs, value }) => ({ atMs: atMs >= 30_000 ? 40_500 : atMs, value }));
  expect(checkFlatness(late, durationMs, tenth).verdict).toBe('FLAT');
});

test('noise within the tolerance is FLAT for any base value', async () => {
  const values = fc.array(fc.double({ min: 0, max: 0.9, noNaN: true }), { minLength: 40, maxLength: 40 });
  await fc.assert(
    fc.property(fc.double({ min: 0, max: 1e6, noNaN: true }), values, (base, noise) => {
      const readings = series((quarter, index) => base + (noise[quarter * 10 + index] ?? 0));
      expect(checkFlatness(readings, durationMs, { worse: 'RISES', share: 0, plus: 1 }).verdict).toBe('FLAT');
    }),
  );
});
