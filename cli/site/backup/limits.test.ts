import { expect, test } from 'vitest';
import { assertWithinLimits, limitWarnings } from './limits.ts';

test.each([
  ['files', 520_000, '520000 files'],
  ['directories', 20_000, '20000 directories'],
  ['siteBytes', 2 * 2 ** 30, '2 GiB'],
  ['storeBytes', 16 * 2 ** 30, '16 GiB'],
])('warns from four fifths of the limit on %s, and fails only above it', (measure, max, text) => {
  const size = (used: number) => ({ files: 0, directories: 0, siteBytes: 0, storeBytes: 0, [measure]: used });
  const threshold = Math.ceil(0.8 * max);
  expect(limitWarnings(size(threshold - 1))).toEqual([]);
  expect(limitWarnings(size(threshold))).toEqual([expect.stringContaining(`80% of the limit of ${text}`)]);
  expect(() => assertWithinLimits(size(max))).not.toThrow();
  expect(() => assertWithinLimits(size(max + 1))).toThrow(`exceeds the limit of ${text}`);
});
