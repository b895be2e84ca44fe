import { expect, test } from 'vitest';
import { countFitting, decodePageToken, encodePageToken, pageSizeOf } from './pages.ts';

test.each([
  [0, 100],
  [1, 1],
  [1000, 1000],
  [1001, 1000],
  [2 ** 31 - 1, 1000],
  [-1, undefined],
])('a requested page size of %d becomes %s', (requested, size) => {
  expect(pageSizeOf(requested)).toBe(size);
});

test('a page token is opaque and decodes to the last name', () => {
  const token = encodePageToken('n7.example.net');
  expect(token).not.toContain('n7');
  expect(decodePageToken(token)).toBe('n7.example.net');
  expect(decodePageToken('')).toBe('');
});

test.each(['x', 'n7.example.net', '%%%'])('rejects the invalid token %s', (text) => {
  expect(decodePageToken(text)).toBeUndefined();
});

test('a page ends before it is too large for a message, and has at least one item', () => {
  const bytesOf = (bytes: number) => bytes;
  expect(countFitting([], bytesOf)).toBe(0);
  expect(countFitting([10, 20, 30], bytesOf)).toBe(3);
  expect(countFitting([600_000, 400_000, 100_000], bytesOf)).toBe(2);
  expect(countFitting([5_000_000, 1], bytesOf)).toBe(1);
});
