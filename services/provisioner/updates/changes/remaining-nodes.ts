// Decides whether several rollouts of one revision have together finished every node that they selected.
//
// A node is finished if one of them has skipped it or given it the files. If a rollout has stopped waiting for a node's
// update, that node is also finished while its record shows that it has received the revision since.

import { LRUCache } from 'lru-cache';
import { findCause } from '../../../../shared/model/causes.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import { type NodeResult, type Rollout, untouchedCount, untouchedPositions } from '../rollouts/rollout.ts';

type Site = Pick<RolloutSite, 'store' | 'records'>;

/** The selected nodes without a result that finishes them. */
interface Unfinished {
  readonly count: number;
  /** Those of them that may have confirmed their update later. */
  readonly late: readonly string[];
}

export class RemainingNodes {
  readonly #site: Site;
  /** Views ask at every poll, and an answer needs every result of its rollouts. */
  readonly #cache: LRUCache<string, Unfinished, readonly Rollout[]>;

  constructor(site: Site) {
    this.#site = site;
    this.#cache = new LRUCache({
      max: 200,
      fetchMethod: (_key, _stale, { context }) => readUnfinished(site, context),
    });
  }

  /** @throws the store's error */
  async existIn(rollouts: readonly Rollout[]): Promise<boolean> {
    const key = JSON.stringify(rollouts.map(({ id, pages, recent }) => [id, pages, recent.length]));
    const { count, late } = await this.#cache.forceFetch(key, { context: rollouts });
    if (late.length < count) return true;
    const records = late.length === 0 ? [] : await this.#site.records(late);
    const confirmed = records.filter((record) => rollouts.some((each) => hasReceived(record, each)));
    return confirmed.length < count;
  }
}

async function readUnfinished({ store }: Site, rollouts: readonly Rollout[]): Promise<Unfinished> {
  const selected = new Set<string>();
  const finished = new Set<string>();
  const late = new Set<string>();
  for (const rollout of rollouts) {
    const untouched = untouchedPositions(rollout, 0, untouchedCount(rollout));
    for (const identity of await store.identities(rollout.id, untouched)) selected.add(identity);
    for await (const node of store.latestResults(rollout)) {
      selected.add(node.identity);
      if (isFinished(node)) finished.add(node.identity);
      else if (isLate(node)) late.add(node.identity);
    }
  }
  return { count: selected.size - finished.size, late: [...late.difference(finished)] };
}

/** A node that has kept the new files needs no other update. Its finding fails the change for as long as it lasts. */
function isFinished({ result, reason }: NodeResult): boolean {
  return result === 'SUCCEEDED' || result === 'SKIPPED' || findCause(reason)?.keepsFiles === true;
}

/** A result has no reason if its rollout stopped after the request was sent. */
function isLate({ reason }: NodeResult): boolean {
  return reason === '' || findCause(reason)?.isOverdue === true;
}

function hasReceived(
  { installation, revision = '', previousRevision = '' }: NodeRecord,
  rollout: Rollout,
): boolean {
  // The IDs of runs and rollouts sort by time.
  const hasLaterFiles = (installation?.configurationId ?? '') > rollout.id;
  return (
    hasLaterFiles &&
    [revision, previousRevision].map(withoutSecrets).includes(withoutSecrets(rollout.revision))
  );
}
