import { expect, test } from 'vitest';
import { clip, keepEnds } from './text.ts';

test('keeps text within the limit unchanged', () => {
  expect(clip('configured', 10)).toBe('configured');
  expect(clip('', 10)).toBe('');
});

test('truncates at a character boundary', () => {
  expect(clip('aé€😀', 3)).toBe('aé');
  expect(clip('aé€😀', 9)).toBe('aé€');
  expect(clip('aé€😀', 10)).toBe('aé€😀');
});

test('replaces lone surrogates, which headers cannot carry', () => {
  expect(clip('a\ud800b', 100)).toBe('a\ufffdb');
  expect(() => encodeURI(clip('\udfff', 100))).not.toThrow();
});

test.each([
  ['exit 1\nok', 'exit 1\nok'],
  ['x'.repeat(30), 'x'.repeat(20)],
  [`exit 1\n${'é'.repeat(30)}\nbad port`, 'exit 1\néé\nbad port'],
  [`${'x'.repeat(30)}\nbad port`, `${'x'.repeat(10)}\nbad port`],
])('keepEnds shortens %j to 20 bytes', (text, expected) => {
  expect(keepEnds(text, 20)).toBe(expected);
});
