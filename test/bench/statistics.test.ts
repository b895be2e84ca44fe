import { expect, test } from 'vitest';
import { median, percentile, rounded } from './statistics.ts';

test('median returns the middle value or the mean of the two middle values', () => {
  expect(median([3, 1, 2])).toBe(2);
  expect(median([4, 1, 3, 2])).toBe(2.5);
  expect(median([])).toBeNaN();
});

test('percentile returns a measured value without interpolating', () => {
  const hundred = Array.from({ length: 100 }, (_, index) => index + 1);
  expect(percentile(hundred, 0.5)).toBe(50);
  expect(percentile(hundred, 0.99)).toBe(99);
  expect(percentile(hundred, 1)).toBe(100);
  expect(percentile([7], 0.01)).toBe(7);
  expect(percentile([], 0.5)).toBeNaN();
});

test('rounds to three significant digits, or to an integer from 100 up', () => {
  expect([0.66383, 12.345, 1234.5].map(rounded)).toEqual([0.664, 12.3, 1235]);
});
