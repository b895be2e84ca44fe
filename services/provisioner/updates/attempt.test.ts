import { expect, test } from 'vitest';
import type { RunResult } from '../cycle/run/run.ts';
import { attemptOf } from './attempt.ts';

test.each([
  ['update', 'PROFILE_DEFERRED', 'FROZEN'],
  ['renewal', 'PROFILE_DEFERRED', 'DEFERRED'],
  ['update', 'HELPER_DEFERRED', 'DEFERRED'],
  ['update', 'NO_PROFILE', 'DEFERRED'],
] as const)('ends the %s that is deferred with %s as %s', (kind, cause, reason) => {
  const result = { outcome: { kind: 'DEFERRED', cause, message: 'audit' } } as RunResult;
  expect(attemptOf(result, undefined, kind, false).finish).toEqual({
    state: 'FAILED',
    reason,
    message: 'audit',
  });
});
