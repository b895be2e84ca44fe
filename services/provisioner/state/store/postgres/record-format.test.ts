import { expect, test } from 'vitest';
import { type Identity, newBootId, newRunId } from '../../../../../shared/model/identity.js';
import type { NodeRecord } from '../../../model/node-record.js';
import { parseStored, toStored } from './record-format.js';

const run = { runId: newRunId(), bootId: newBootId(), fence: '1', startedAt: 1 };

test('stores only values that the previous release knows, and reads the exact ones back', () => {
  const record = {
    identity: 'n1' as Identity,
    state: 'REFUSED',
    reason: 'NODE_REFUSED',
    run: { ...run, outcome: 'REFUSED', reason: 'NODE_REFUSED', lastStep: 'HELPER' },
    previousRun: {
      ...run,
      outcome: 'DEFERRED',
      reason: '',
      cause: 'SIGNER_UNAVAILABLE',
      lastStep: 'ISSUE_CERTIFICATES',
    },
  } as NodeRecord;
  expect(toStored(record)).toMatchObject({
    state: 'DEFERRED',
    run: { outcome: 'DEFERRED' },
    previousRun: { lastStep: 'CREDENTIALS' },
  });
  expect(parseStored(JSON.stringify(toStored(record)))).toEqual(record);
});

test('keeps the step that an older member has stored since', () => {
  const stored = {
    state: 'DEFERRED',
    reason: '',
    run: { lastStep: 'RESTART', exactStep: 'ISSUE_CERTIFICATES' },
  };
  expect(parseStored(JSON.stringify(stored))).toEqual({ ...stored, run: { lastStep: 'RESTART' } });
});
