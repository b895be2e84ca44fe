// Finds out whether later rollouts of the same content have updated every node on which it had failed.

import { LRUCache } from 'lru-cache';
import type { Rollout } from './rollouts/rollout.js';
import type { RolloutStore } from './rollouts/rollout-store.js';

/** The answer needs every result of the rollouts, and views ask at every poll. */
const answers = new LRUCache<string, boolean>({ max: 200 });

/** @param rollouts newest first @throws the store's error */
export async function isRepaired(
  store: Pick<RolloutStore, 'latestResults'>,
  rollouts: readonly Rollout[],
): Promise<boolean> {
  const lastFailure = rollouts.findIndex(({ counts }) => counts.FAILED > 0);
  if (lastFailure < 1) return false;
  const key = JSON.stringify(rollouts.map(({ id, counts }) => [id, counts]));
  const answer = answers.get(key) ?? (await failedNodes(store, rollouts)).size === 0;
  answers.set(key, answer);
  return answer;
}

async function failedNodes(
  store: Pick<RolloutStore, 'latestResults'>,
  rollouts: readonly Rollout[],
): Promise<Set<string>> {
  const failed = new Set<string>();
  for (const rollout of rollouts.toReversed())
    for await (const { identity, result } of store.latestResults(rollout)) {
      if (result === 'FAILED') failed.add(identity);
      else if (result === 'SUCCEEDED') failed.delete(identity);
    }
  return failed;
}
