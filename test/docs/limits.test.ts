import { expect, test } from 'vitest';
import { parseLimits } from './limits.ts';

test.each([
  ['const maxFileBytes = 16 * 2 ** 20;', '16 MiB'],
  ['export const maxBacklogBytes = 9 << 18;', '2,304 KiB'],
  ['const maxInputBytes = 4_000_000;', '4,000,000 bytes'],
  ['maxIdleMs: 90_000,', '`1m30s`'],
  ['const maxNodes = 200_000;', '200,000'],
])('gives the value of "%s" its unit', (declaration, value) => {
  const limits = parseLimits(`/** A file. @limit all The start fails. */\n${declaration}\n`, 'a.ts');
  expect(limits).toEqual([{ area: 'all', input: 'A file', value, beyond: 'The start fails' }]);
});

test('reads a comment of several lines, and skips comments without the tag', () => {
  const source = `/** Other. */
const other = 1;
/**
 * The nodes of
 * a rollout.
 * @limit rollouts An error.
 */
const maxNodes = 2;`;
  expect(parseLimits(source, 'a.ts')).toEqual([
    { area: 'rollouts', input: 'The nodes of a rollout', value: '2', beyond: 'An error' },
  ]);
});

test.each([
  ['/** A file. @limit nowhere An error. */\nconst maxBytes = 1;', 'one of the areas'],
  ['/** A file. @limit all */\nconst maxBytes = 1;', 'INPUT @limit AREA RESULT'],
  ['/** A file. @limit all An error. */\nconst maxBytes = 2 * other;', 'arithmetic on numbers'],
])('rejects %j', (source, cause) => {
  expect(() => parseLimits(source, 'a.ts')).toThrow(cause);
});
