import { expect, test } from 'vitest';
import { type Identity, newBootId, newRunId } from '../../../../../shared/model/identity.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import { parseRow } from './record-format.ts';

const run = { runId: newRunId(), bootId: newBootId(), fence: '1', startedAt: 1 };
const parseStored = (stored: object) => parseRow({ record: JSON.stringify(stored), activity: null });

test('reads the exact values, whether or not substitutes were stored', () => {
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
  const substituted = {
    ...record,
    state: 'DEFERRED',
    run: { ...record.run, outcome: 'DEFERRED' },
    previousRun: { ...record.previousRun, lastStep: 'CREDENTIALS', exactStep: 'ISSUE_CERTIFICATES' },
  };
  expect([parseStored(substituted), parseStored(record)]).toEqual([record, record]);
});

test('keeps the step that an older member has stored since', () => {
  const stored = {
    state: 'DEFERRED',
    reason: '',
    run: { lastStep: 'RESTART', exactStep: 'ISSUE_CERTIFICATES' },
  };
  expect(parseStored(stored)).toEqual({ ...stored, run: { lastStep: 'RESTART' } });
});
