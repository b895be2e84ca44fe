import { expect, test } from 'vitest';
import { parseBenchOptions } from '../options.ts';
import { fleetsOf } from './growth.ts';

test.each([
  { flags: [], withinMs: { 1000: 1_200, 5000: 6_000, 20000: 24_000, 50000: 60_000 } },
  { flags: ['--sizes', '300,100', '--within', '1s'], withinMs: { 300: 1_000, 100: 333 } },
  { flags: ['--sizes', '5000'], withinMs: { 5000: 60_000 } },
])('starts all fleets at the rate of the largest with $flags', ({ flags, withinMs }) => {
  const options = parseBenchOptions(['growth', ...flags]);
  const fleets = options === undefined ? [] : fleetsOf(options);
  expect(Object.fromEntries(fleets.map((fleet) => [fleet.nodes, fleet.withinMs]))).toEqual(withinMs);
});
