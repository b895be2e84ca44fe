import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { quoteWord, splitWords } from './shell-words.ts';

test('quotes in the middle of a word belong to the word', () => {
  expect(splitWords(`a"b c"'d e'f`)).toEqual(['ab cd ef']);
});

test('a single-quoted backslash is literal', () => {
  expect(splitWords(String.raw`'a\b' 'c\'`)).toEqual([String.raw`a\b`, 'c\\']);
});

test('between double quotes a backslash escapes only the special characters of the shell', () => {
  expect(splitWords(String.raw`"\a \$ \" \\ \` \'"`)).toEqual(['\\a $ " \\ ` \\\'']);
});

test('removes an escaped newline, except inside single quotes', () => {
  expect(splitWords('"a\\\nb" \'c\\\nd\'')).toEqual(['ab', 'c\\\nd']);
  expect(splitWords('\\\n')).toEqual([]);
});

test('allows newlines inside quotes and between words', () => {
  expect(splitWords('\n a \n "b\nc"\t')).toEqual(['a', 'b\nc']);
});

test('only space, tab and newline separate words', () => {
  expect(splitWords('a\u00a0b c\u2003d e\rf')).toEqual(['a\u00a0b', 'c\u2003d', 'e\rf']);
});

test('treats shell operators and comments as ordinary words', () => {
  expect(splitWords('a|b; #c &')).toEqual(['a|b;', '#c', '&']);
});

test.each([
  ["don't", 'Unterminated single-quoted string'],
  ['"abc', 'Unterminated double-quoted string'],
  ['"abc\\"', 'Unterminated double-quoted string'],
  ['"abc\\', 'Unterminated double-quoted string'],
  ['abc\\', 'Unterminated backslash-escape'],
  ['\\', 'Unterminated backslash-escape'],
])('rejects %j: %s', (text, message) => {
  expect(() => splitWords(text)).toThrow(message);
});

test('handles quotes and backslashes like /bin/sh', async () => {
  // Only characters that a shell neither expands nor runs.
  const text = fc.string({ unit: fc.constantFrom('a', 'b', ' ', '\t', "'", '"', '\\'), maxLength: 12 });
  const samples = (await fc.sample(text, { numRuns: 300, seed: 7 })).flatMap((sample) => {
    try {
      return [{ sample, words: splitWords(sample) }];
    } catch {
      return [];
    }
  });
  const script = samples
    .map(({ sample }) => `set -- ${sample}\nfor word do printf '%s\\0' "$word"; done\nprintf '\\1'`)
    .join('\n');
  const answers = execFileSync('/bin/sh', ['-c', script], { encoding: 'utf8' }).split('\u0001');
  const shell = samples.map((_, index) => (answers[index] ?? '').split('\0').slice(0, -1));
  expect(samples.map(({ words }) => words)).toEqual(shell);
});

test.each(['/plain/path', '/a path/with "quotes"', "/it's/$HOME\\n", ''])('quotes %j as one word', (text) => {
  expect(splitWords(`sh ${quoteWord(text)}`)).toEqual(['sh', text]);
});
