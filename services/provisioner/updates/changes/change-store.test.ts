import { expect, test } from 'vitest';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { ChangeStore } from './change-store.ts';

test('an edit keeps the fields that a later release has stored', async () => {
  const limits = { batchSize: 1, batchPercent: 0, maxFailures: 1, waitMs: 1 };
  const stored = {
    id: 'c1',
    phase: 'ROLLING',
    driver: '',
    storeId: '',
    revision: '',
    previousRevision: '',
    publication: 'NEW',
    base: '',
    by: '',
    startedAt: 0,
    commit: '',
    scope: { filter: {}, from: '' },
    options: { ...limits, force: false, allowRemoval: false, undoOnFailure: false, later: 1 },
    files: { first: [], count: 0 },
    later: 2,
  };
  const keyed = new MemoryKeyedStore();
  await keyed.put('changes', 'c1', stored, { ifVersion: null });
  await new ChangeStore(keyed).update('c1', (it) => ({ ...it, phase: 'ENDED' }));
  expect((await keyed.get('changes', 'c1'))?.value).toEqual({ ...stored, phase: 'ENDED' });
});
