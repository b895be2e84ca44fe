import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Answer, asLine } from './line.ts';

/** Every character that a line reader might treat as a line ending. */
const anyLineBreak = /[\n\v\f\r\x85\u2028\u2029]/;

test('encodes JSON with any formatting as one equivalent line', async () => {
  const text = fc.string({
    unit: fc.constantFrom('a', '"', '\\', '\n', '\r', '\u0085', '\u2028', '\u2029', '😀'),
  });
  await fc.assert(
    fc.property(fc.dictionary(text, text), fc.constantFrom('', '\n', '\r\n', '\t\r'), (object, indent) => {
      const json = JSON.stringify(object, undefined, 1).replaceAll('\n', `\n${indent}`);
      const line = asLine(`${indent}${json}${indent}`);
      expect(JSON.parse(line)).toEqual(object);
      expect(line.endsWith('}\n')).toBe(true);
      expect(line.slice(0, -1)).not.toMatch(anyLineBreak);
    }),
  );
});

test('numbers and the order of keys are kept', () => {
  expect(asLine('{"b": 12345678901234567890,\n "a": 1.0}\n')).toBe(
    '{"b": 12345678901234567890,  "a": 1.0}\n',
  );
});

/** Pushes a text in chunks and returns the answer and the extracted line. */
function feed(text: string, cuts: readonly number[] = [], limit = 100) {
  const answer = new Answer(limit);
  let rest = Buffer.from(text);
  let line = '';
  for (const cut of [...cuts, rest.length]) {
    line += answer.push(rest.subarray(0, cut)).toString();
    rest = rest.subarray(cut);
  }
  return { answer, line };
}

describe('an answer', () => {
  test('ends at the first newline for any chunking', async () => {
    await fc.assert(
      fc.property(
        fc.stringMatching(/^[a-z]{0,9}$/),
        fc.constantFrom('', ' ', '\n', '\r\n \t', 'x', '\n{}', ' \n x'),
        fc.array(fc.integer({ min: 0, max: 4 })),
        (text, excess, cuts) => {
          const { answer, line } = feed(`${text}\n${excess}`, cuts);
          expect(line).toBe(text);
          expect(answer.isComplete).toBe(true);
          expect(answer.isAlone).toBe(excess === '');
          expect(answer.isAmbiguous).toBe(excess.trim() !== '');
        },
      ),
    );
  });

  test('begins with its first byte, even if that is the newline', () => {
    expect(feed('').answer.hasBegun).toBe(false);
    expect(feed(' ').answer.hasBegun).toBe(true);
    expect(feed('\n').answer).toMatchObject({ hasBegun: true, isComplete: true });
    expect(feed('{}').answer.isComplete).toBe(false);
  });

  test('is too large if the line exceeds the limit, excluding bytes after the newline', () => {
    expect(feed('1234\n', [], 4).answer.isTooLarge).toBe(false);
    expect(feed('1234\n5', [], 4).answer.isTooLarge).toBe(false);
    expect(feed('12345\n', [3], 4).answer.isTooLarge).toBe(true);
    expect(feed('12345', [3], 4).answer.isTooLarge).toBe(true);
  });
});
