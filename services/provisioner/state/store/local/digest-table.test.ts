import { expect, it } from 'vitest';
import { DigestTable } from './digest-table.ts';

it('keeps the values of every key while it grows', () => {
  const table = new DigestTable(2);
  const numbers = Array.from({ length: 4_000 }, (_, index) => index);
  for (const each of numbers) table.row(`n${each}`).set([each, each + 0.5]);
  expect(numbers.map((each) => table.row(`n${each}`)[1])).toEqual(numbers.map((each) => each + 0.5));
  expect([...table.firstValues()].sort((a, b) => a - b)).toEqual(numbers);
  expect([...table.row('new')]).toEqual([0, 0]);
});
