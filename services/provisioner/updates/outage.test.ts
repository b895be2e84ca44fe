import { expect, test } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { attributeToOutage } from './outage.ts';

test.each([
  ['CUT_OFF', 'was up throughout', 0, 'CUT_OFF'],
  ['CUT_OFF', 'returned early in the wait', 110, 'CUT_OFF'],
  ['CUT_OFF', 'returned after the wait', 300, 'DISCOVERY_DOWN'],
  ['ROLLBACK_FAILED', 'returned after the wait', 300, 'ROLLBACK_FAILED'],
  [undefined, 'returned after the wait', 300, undefined],
] as const)('derives the cause from %s if discovery %s', (cause, _, upSince, expected) => {
  const failure = { runId: newRunId(), message: '', cause };
  expect(attributeToOutage(failure, { requestedAt: 100, since: 400 }, upSince, 120).cause).toBe(expected);
});
