import { expect, test } from 'vitest';
import { holdsRenewals } from './waiting-renewals.ts';

test.each([
  { isEnrolmentClosed: true, hasRestoredRevision: false, isNewer: false, isHeld: true },
  { isEnrolmentClosed: false, hasRestoredRevision: true, isNewer: true, isHeld: true },
  { isEnrolmentClosed: false, hasRestoredRevision: true, isNewer: false, isHeld: false },
  { isEnrolmentClosed: false, hasRestoredRevision: false, isNewer: true, isHeld: false },
])('renewals wait for the opening, and with newer content also for a publication: %j', (row) => {
  expect(holdsRenewals(row, row.isNewer)).toBe(row.isHeld);
});
