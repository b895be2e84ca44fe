import { expect, test } from 'vitest';
import { doubleEscapeJson, printable, printableJson } from './printable.ts';

/** ESC, single-character CSI, DEL, a line feed, a right-to-left override, a line separator and a tag character. */
const controls = '\u001b[31m\u009b2J\u007f\n\u202e\u2028\u{e0041}';

test('escapes control and format characters by code point', () => {
  expect(printable(controls)).toBe('\\u{1b}[31m\\u{9b}2J\\u{7f}\\u{a}\\u{202e}\\u{2028}\\u{e0041}');
  expect(printable('grüße, 東京 👋')).toBe('grüße, 東京 👋');
});

test('escapes control characters in JSON without changing its value', () => {
  const json = printableJson(JSON.stringify({ controls, [controls]: ['grüße'] }, undefined, 2));
  expect(json).not.toMatch(/[^\P{Cc}\n]|\p{Cf}|\u2028/u);
  expect(json.split('\n')).toHaveLength(6);
  expect(JSON.parse(json)).toEqual({ controls, [controls]: ['grüße'] });
});

test('keeps JSON strings printable after parsing, and preserves line breaks and tabs', () => {
  const text = `${controls}\r\b\f\t\\ \\u001b "`;
  const shown = JSON.parse(doubleEscapeJson(printableJson(JSON.stringify([text]))))[0];
  expect(shown).toBe(
    '\\u{1b}[31m\\u{9b}2J\\u{7f}\n\\u{202e}\\u{2028}\\u{db40}\\u{dc41}\\u{d}\\u{8}\\u{c}\t\\ \\u001b "',
  );
});
