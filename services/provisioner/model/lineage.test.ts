import { expect, test } from 'vitest';
import { lineageOf, mustYield } from './lineage.ts';

const provisioner = (lineage: string, startedAt = 0) => ({
  provisioner: lineage,
  startedAt,
  lineage: lineage.split(' '),
});

test.each([
  ['a copy, to its original', 'log r1', 'log', true],
  ['a copy of a copy, to either ancestor', 'log r1 r2', 'log r1', true],
  ['an original, not to its copy', 'log', 'log r1', false],
  ['a restored original, not to its copy', 'log r1', 'log r1 r2', false],
  ['a member, not to another one', 'log r1', 'log r1', false],
  ['a copy, not to an independent provisioner', 'log r1', 'other', false],
])('who yields does not depend on the order of the starts: %s', (_, own, other, expected) => {
  expect(mustYield(provisioner(own, 1), provisioner(other, 2))).toBe(expected);
  expect(mustYield(provisioner(own, 2), provisioner(other, 1))).toBe(expected);
});

test('of two copies of one original, the one that started later yields', () => {
  expect(mustYield(provisioner('log r1', 2), provisioner('log r2', 1))).toBe(true);
  expect(mustYield(provisioner('log r2', 1), provisioner('log r1', 2))).toBe(false);
});

test('a long lineage keeps its first ID and the latest restores', () => {
  const restoreIds = Array.from({ length: 100 }, (_, index) => `r${index}`);
  const lineage = lineageOf({ lineage: ['log'], enrolment: undefined, restoreIds }, 'unused');
  expect(lineage).toEqual(['log', ...restoreIds.slice(37)]);
});

test('invalid entries give the fallback', () => {
  expect(lineageOf({ lineage: 7, enrolment: { logId: '' }, restoreIds: [undefined] }, 'log')).toEqual([
    'log',
  ]);
});
