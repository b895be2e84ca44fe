import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { plainView } from '../../../test/support/views.ts';
import { formatFields } from './fields.ts';
import { type Column, table } from './table.ts';
import { nonBreakingSpace, wrap } from './wrap.ts';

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
    expect(table(columns, rows, { ...plainView, columns: 28 })[1]).toBe('a.example.net   7  a…');
  });

  test('moves the widest column below each row if truncation is not enough', () => {
    const keyed = [{ title: 'NAME' }, { title: 'KEY' }, { title: 'STATE' }];
    const cells = [
      ['a.example.net', '0123456789abcdef', 'valid'],
      ['b.example.net', '', 'revoked'],
    ];
    expect(table(keyed, cells, { ...plainView, columns: 30 })).toEqual([
      'NAME           STATE',
      'a.example.net  valid\n  KEY  0123456789abcdef',
      'b.example.net  revoked',
    ]);
  });

  test('fits any columns into the terminal, and truncates no word', async () => {
    const kinds = [{}, { noTruncate: true }, { alignRight: true }, { optional: true }] as const;
    const word = fc.stringMatching(/^[a-z0-9.:-]{1,64}$/, { size: 'medium' });
    const cell = fc.array(word, { maxLength: 3 }).map((words) => words.join(' '));
    const column = fc.record({ kind: fc.constantFrom(...kinds), cells: fc.tuple(cell, cell) });
    const property = fc.asyncProperty(word, fc.array(column, { maxLength: 9 }), async (name, generated) => {
      const all: Column[] = [
        { title: 'NAME' },
        ...generated.map(({ kind }) => ({ title: 'TITLE', ...kind })),
      ];
      const given = ([0, 1] as const).map((row) => [name, ...generated.map(({ cells }) => cells[row])]);
      const [header = '', ...shown] = table(all, given, { ...plainView, columns: 80 });
      const lines = [header, ...shown].flatMap((each) => each.split('\n'));
      expect(lines.filter(({ length }) => length > 80)).toEqual([]);
      for (const [row, cells] of given.entries()) {
        const printed: string[] = shown[row]?.match(/[a-z0-9.:-]+/g) ?? [];
        const words = cells.map((each) => each.split(' ').filter(Boolean));
        const needed = words.flatMap((each, index) => {
          if (all[index]?.optional) return [];
          return all[index]?.noTruncate ? each : each.slice(0, 1);
        });
        expect(printed.filter((each) => !words.flat().includes(each))).toEqual([]);
        expect(needed.filter((each) => !printed.includes(each))).toEqual([]);
      }
    });
    await fc.assert(property, { seed: 1 });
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
