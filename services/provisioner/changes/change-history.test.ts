import { expect, test } from 'vitest';
import { readChanges } from './change-history.js';

const revision = 'bbbbbbbbbbbbbbbb';
const change = { id: 'c1', phase: 'ENDED', publication: 'NEW', revision, startedAt: 1, rollout: 'r1' };

function rollout(id: string, startedAt: number, result: 'FAILED' | 'SUCCEEDED', content = revision) {
  const counts = { FAILED: 0, SUCCEEDED: 0, UNFINISHED: 0, [result]: 1 };
  return { id, operation: 'UPDATE', state: 'FINISHED', revision: content, startedAt, counts };
}

/** @param rollouts newest first */
async function resultWith(rollouts: readonly object[], unresolved: readonly string[] = []) {
  const { changes } = await readChanges({
    store: { list: async () => [change] },
    revisions: { history: async () => ({ publications: [] }) },
    rolloutSite: { store: { list: async () => rollouts } },
    results: { failedUpdates: async () => unresolved.map((id) => ({ failure: { rollout: id } })) },
  } as unknown as Parameters<typeof readChanges>[0]);
  return changes[0]?.result;
}

const failure = rollout('r1', 2, 'FAILED');

test('a change stops counting as failed once a later rollout of its content has succeeded', async () => {
  expect(await resultWith([failure])).toBe('FAILED');
  expect(await resultWith([rollout('r2', 3, 'SUCCEEDED'), failure])).toBe('SUCCEEDED');
});

test('a later success does not hide a node that still has the failure', async () => {
  expect(await resultWith([rollout('r2', 3, 'SUCCEEDED'), failure], ['r1'])).toBe('FAILED');
});

test('an update with other secrets does not fail a change', async () => {
  const later = rollout('r2', 3, 'FAILED', `${revision}-9f031498`);
  expect(await resultWith([later, rollout('r1', 2, 'SUCCEEDED')], ['r2'])).toBe('SUCCEEDED');
});
