import { describe, expect, test } from 'vitest';
import { plainView } from '../../../test/support/views.js';
import { formatFields } from './fields.js';
import { table } from './table.js';
import { nonBreakingSpace, wrap } from './wrap.js';

const columns = [
  { title: 'NAME', noTruncate: true },
  { title: 'N', alignRight: true },
  { title: 'EMPTY' },
  { title: 'MESSAGE' },
] as const;
const rows = [
  ['a.example.net', '7', '', { text: 'a message that is rather long', style: 'bad' }],
  ['b', '12', '', ''],
] as const;

describe('a table', () => {
  test('is aligned, omits empty columns and is not truncated without a terminal', () => {
    expect(table(columns, rows, plainView)).toEqual([
      'NAME            N  MESSAGE',
      'a.example.net   7  a message that is rather long',
      'b              12',
    ]);
  });

  test('is truncated to the terminal width, except for noTruncate columns', () => {
    const lines = table(columns, rows, { ...plainView, columns: 30 });
    expect(lines[1]).toBe('a.example.net   7  a message…');
    expect(table(columns, rows, { ...plainView, columns: 5 })[1]).toBe('a.example.net   7  a messa…');
  });

  test('drops an optional column that does not fit', () => {
    const optional = columns.map((each) =>
      each.title === 'MESSAGE' ? { ...each, optional: true as const } : each,
    );
    const first = (wide: number) => table(optional, rows, { ...plainView, columns: wide })[1];
    expect(first(35)).toBe('a.example.net   7  a message that…');
    expect(first(34)).toBe('a.example.net   7');
  });

  test('does not count colour codes towards the width', () => {
    const [, first, second] = table(columns, rows, { ...plainView, colour: true });
    expect(first).toBe('a.example.net   7  \u001b[31ma message that is rather long\u001b[0m');
    expect(second).toBe('b              12');
  });
});

test('wraps text between words', () => {
  expect(wrap('one two three', 8)).toEqual(['one two', 'three']);
  expect(wrap('one two three', undefined)).toEqual(['one two three']);
  expect(wrap(`one two${nonBreakingSpace}three`, 12)).toEqual(['one', 'two three']);
  expect(wrap(`two${nonBreakingSpace}three`, undefined)).toEqual(['two three']);
  expect(wrap('incomprehensibilities too', 8)).toEqual(['incomprehensibilities', 'too']);
});

test('omits empty fields', () => {
  expect(
    formatFields(
      [
        ['a', 'one'],
        ['longer', ''],
        ['list', ['x', 'y']],
      ],
      plainView,
    ),
  ).toEqual(['a     one', 'list  x', '      y']);
});
