import { expect, test } from 'vitest';
import { mergeProblems } from './inspection-service.ts';

test("adds up the members' problems, and keeps the first names of all", () => {
  const group = (reason: string, count: number, ...identities: string[]) => ({ reason, count, identities });
  const lists = [
    { groups: [group('UPDATE_FAILED', 7, 'b', 'd')], unavailable: [] },
    { groups: [group('UPDATE_FAILED', 2, 'a', 'c'), group('NOT_CHECKING_IN', 1, 'c')], unavailable: [] },
    { groups: [], unavailable: ['member c: no reply'] },
  ];
  expect(mergeProblems(lists, { limit: 2 })).toEqual({
    groups: [group('NOT_CHECKING_IN', 1, 'c'), group('UPDATE_FAILED', 9, 'a', 'b')],
    unavailable: ['member c: no reply'],
  });
  expect(() => mergeProblems(lists, { limit: -1 })).toThrow('limit');
});
