import { expect, test } from 'vitest';
import { nodeRecord } from '../../../test/support/node-records.js';
import type { NodeRecord } from './node-record.js';
import { holdsRenewals } from './waiting-renewals.js';

test.each([
  { isEnrolmentClosed: true, hasRestoredRevision: false, isUnknown: false, isHeld: true },
  { isEnrolmentClosed: false, hasRestoredRevision: true, isUnknown: true, isHeld: true },
  { isEnrolmentClosed: false, hasRestoredRevision: true, isUnknown: false, isHeld: false },
  { isEnrolmentClosed: false, hasRestoredRevision: false, isUnknown: true, isHeld: false },
])('renewals wait for the opening, and with newer content also for a publication: %j', (row) => {
  const confirmed = { at: 0, runId: 'run' };
  const installation = { runId: 'run', isUnknown: row.isUnknown };
  const record = nodeRecord('n1', { state: 'CONFIRMED', confirmed, installation } as Partial<NodeRecord>);
  expect(holdsRenewals(row, record)).toBe(row.isHeld);
});
