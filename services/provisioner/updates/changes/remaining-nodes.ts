// Decides whether several rollouts of one revision have together updated every node that they selected.

import { LRUCache } from 'lru-cache';
import { findCause } from '../../../../shared/model/causes.ts';
import { stillNeedsUpdate } from '../rollouts/attention.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import { type NodeResult, type Rollout, untouchedCount, untouchedPositions } from '../rollouts/rollout.ts';

/** The selected nodes that no rollout has updated or skipped. */
interface Remaining {
  /** True if one of them has certainly not received the content. */
  readonly hasOutdated: boolean;
  /** The nodes that may have the content, although no result shows that. */
  readonly uncertain: readonly string[];
}

export class RemainingNodes {
  readonly #site: Pick<RolloutSite, 'store' | 'records'>;
  /** Caches `#read`, which reads every result of its rollouts, because views ask at every poll. */
  readonly #cache = new LRUCache<string, Remaining>({ max: 200 });

  constructor(site: Pick<RolloutSite, 'store' | 'records'>) {
    this.#site = site;
  }

  /**
   * @param rollouts of one revision, all of which have ended
   * @throws the store's error
   */
  async existIn(rollouts: readonly Rollout[]): Promise<boolean> {
    const key = JSON.stringify(rollouts.map(({ id, counts }) => [id, counts]));
    const { hasOutdated, uncertain } = this.#cache.get(key) ?? (await this.#read(rollouts));
    this.#cache.set(key, { hasOutdated, uncertain });
    if (hasOutdated || uncertain.length === 0) return hasOutdated;
    const startedAt = Math.min(...rollouts.map((rollout) => rollout.startedAt));
    return (await this.#site.records(uncertain)).some((record) => stillNeedsUpdate(record, startedAt));
  }

  async #read(rollouts: readonly Rollout[]): Promise<Remaining> {
    const { store } = this.#site;
    const selected = new Set<string>();
    const finished = new Set<string>();
    const uncertain = new Set<string>();
    for (const rollout of rollouts) {
      const untouched = untouchedPositions(rollout, 0, untouchedCount(rollout));
      for (const identity of await store.identities(rollout.id, untouched)) selected.add(identity);
      for await (const node of store.latestResults(rollout)) {
        selected.add(node.identity);
        if (node.result === 'SUCCEEDED' || node.result === 'SKIPPED') finished.add(node.identity);
        else if (mayHaveContent(node)) uncertain.add(node.identity);
      }
    }
    const remaining = selected.difference(finished);
    return { hasOutdated: !remaining.isSubsetOf(uncertain), uncertain: [...uncertain.difference(finished)] };
  }
}

/** A node has no reason if its rollout stopped after the request was sent. */
function mayHaveContent({ reason }: NodeResult): boolean {
  const { isOverdue, keepsFiles } = findCause(reason) ?? {};
  return reason === '' || isOverdue === true || keepsFiles === true;
}
