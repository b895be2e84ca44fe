import { expect, it } from 'vitest';
import { partitionOf } from './partition.ts';

it('uses the first byte of the SHA-256, as in the FIPS 180 examples', () => {
  expect(partitionOf('abc')).toBe(0xba);
  expect(partitionOf('')).toBe(0xe3);
});
