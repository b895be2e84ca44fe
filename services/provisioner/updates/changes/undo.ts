// Finds the revision to which the undo of a change goes back.
//
// A revision has worked on a node if it gives the node the content that the node last confirmed. If nodes have failed
// with the change, the undo takes the latest earlier revision that has worked on them, even if it has failed on another
// node. For example, web-1 runs revision A, web-2 runs the later B, and both fail with C. The undo of C then goes back
// to A, the older of the two, unless B gives web-1 the same content as A.
//
// If no node has failed, the undo takes the latest earlier revision that has neither failed nor been undone, even if no
// node has tried it. Repeating an undo updates the nodes that still have the withdrawn content, until another revision
// is published.

import { LRUCache } from 'lru-cache';
import { shortChange } from '../../../../shared/model/change-id.ts';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { currentFallback } from '../../model/agent-upgrade.ts';
import { workingRevision } from '../../model/content-failure.ts';
import { type Fingerprint, withoutSecret } from '../../model/fingerprint.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Verdict } from '../plan/verdict.ts';
import { changeIdOf, type Publication } from '../revisions/revision-store.ts';
import { type ChangeHistory, findChange, type ListedChange } from './change-history.ts';
import { type FailedNode, profileWithFailure } from './content-results.ts';
import type { ChangeContext } from './context.ts';
import { publicationsBefore } from './publications.ts';

export interface FoundUndo {
  readonly target: Publication;
  /** A node on which the target's content has failed too. */
  readonly failedOn?: string | undefined;
}

export type UndoTarget = FoundUndo | { readonly whyNone: string };

/** By node: the fingerprint of the content that has worked on it. */
type WorkingContent = ReadonlyMap<string, Fingerprint | undefined>;

/** Methods reject with the store's error. */
export class UndoFinder {
  readonly #context: Pick<ChangeContext, 'publisher' | 'results' | 'rolloutSite'>;
  /** A search loads revisions, and views repeat it at every poll. */
  readonly #searches = new LRUCache<string, Promise<UndoTarget>>({ max: 50 });

  constructor(context: Pick<ChangeContext, 'publisher' | 'results' | 'rolloutSite'>) {
    this.#context = context;
  }

  /** Returns the nodes whose last update has failed with the revision. */
  async failedWith(revision: string): Promise<FailedNode[]> {
    const failed = await this.#context.results.failedUpdates();
    return failed.filter(({ failure }) => withoutSecrets(failure.revision) === revision);
  }

  /**
   * Returns the latest revision before the change that has worked on its failed nodes. If no node has failed, it returns the
   * latest one that has not failed.
   */
  async find(history: ChangeHistory, change: ListedChange): Promise<UndoTarget> {
    const unresolved = await this.#context.results.failedUpdates();
    const runs = unresolved.map(({ failure }) => failure.runId);
    const results = history.changes.map(({ result }) => result);
    const inUse = this.#context.rolloutSite.revision();
    const key = JSON.stringify([history.version, inUse, change.id, runs, results]);
    const search = this.#searches.get(key) ?? this.#choose(history, change, unresolved);
    this.#searches.set(key, search);
    search.catch(() => this.#searches.delete(key));
    const found = await search;
    if (this.#context.rolloutSite.revision() === inUse) return found;
    // If a secret has changed meanwhile, the search has compared revisions that were rendered with different values.
    this.#searches.delete(key);
    return await this.find(history, change);
  }

  /** Returns the nodes whose failure still counts against the change's revision. */
  async failedNodes(history: ChangeHistory, change: ListedChange): Promise<NodeRecord[]> {
    const { publisher, rolloutSite } = this.#context;
    const unresolved = await this.failedWith(change.revision);
    // A later update replaces the failure in a node's record.
    const replaced = change.failedNodes.filter(
      (name) => !unresolved.some(({ record }) => record.identity === name),
    );
    const others = replaced.length > 0 ? await rolloutSite.records(replaced) : [];
    const failed = unresolved.filter(({ servedBy }) => servedBy !== undefined).map(({ record }) => record);
    const doubtful = [
      ...unresolved.filter(({ servedBy }) => servedBy === undefined).map(({ record }) => record),
      ...others.filter(({ state }) => state === 'CONFIRMED'),
    ];
    const publication = history.publications.find(({ id }) => id === change.revision);
    const candidate = publication && doubtful.length > 0 ? await publisher.open(publication) : undefined;
    for (const record of doubtful) {
      // The node runs this revision's content if the cause has gone, such as a secret that was reverted.
      const verdict = await candidate?.planner.evaluator.content(record);
      if (!verdict?.isInstalled || currentFallback(record) !== undefined) failed.push(record);
    }
    return failed;
  }

  /** Returns true if the publication's change was undone, or has a failure that still counts. */
  async hasFailed(history: ChangeHistory, publication: Publication): Promise<boolean> {
    const change = findChange(history, changeIdOf(publication));
    if (change.undoneBy !== undefined) return true;
    if (change.result !== 'FAILED') return false;
    const { machines, failedNodes } = change;
    // A machine that was already failing shows nothing about the revision.
    if (machines?.failed && machines.failed === machines.repeated && failedNodes.length === 0) return false;
    // Once a rollout has been deleted, only its result is known.
    return change.failedNodes.length === 0 || (await this.failedNodes(history, change)).length > 0;
  }

  async #choose(
    history: ChangeHistory,
    change: ListedChange,
    unresolved: readonly FailedNode[],
  ): Promise<UndoTarget> {
    const nodes = await this.failedNodes(history, change);
    const found =
      nodes.length === 0
        ? await this.#targetWithoutFailures(history, change)
        : await this.#search(history, change, nodes);
    if ('whyNone' in found) return found;
    const others = unresolved.filter(
      ({ record }) => !nodes.some(({ identity }) => identity === record.identity),
    );
    return { ...found, failedOn: await this.#failedOn(history, found.target, others) };
  }

  /** Returns a node that has failed with the revision, or one of `others` that has failed with the same content. */
  async #failedOn(
    history: ChangeHistory,
    target: Publication,
    others: readonly FailedNode[],
  ): Promise<string | undefined> {
    const [failed] = await this.failedNodes(history, findChange(history, changeIdOf(target)));
    if (failed !== undefined) return failed.identity;
    const candidate = others.length > 0 ? await this.#context.publisher.open(target) : undefined;
    if (candidate === undefined) return undefined;
    for (const { record } of others)
      if (await profileWithFailure(candidate.planner, record)) return record.identity;
    return undefined;
  }

  async #targetWithoutFailures(history: ChangeHistory, change: ListedChange): Promise<UndoTarget> {
    const { revision, publication, undo, previousRevision } = change;
    if (publication !== 'NEW') {
      const own = history.publications.find(({ id }) => id === revision);
      const origin =
        own === undefined
          ? ''
          : `; change ${shortChange(changeIdOf(own))} published the revision that it delivered`;
      return { whyNone: `it published no new revision${origin}` };
    }
    if (previousRevision === '') return { whyNone: 'no earlier revision is stored' };
    // The admin may have meant the change that it undid, and going back further would withdraw work that is good.
    if (undo !== undefined)
      return {
        whyNone: `it is itself the undo of change ${shortChange(undo.of)}, and has failed on no node`,
      };
    for (const target of publicationsBefore(history, change))
      if (!(await this.hasFailed(history, target))) return { target };
    return { whyNone: 'every earlier revision has failed, or none is stored' };
  }

  async #search(
    history: ChangeHistory,
    change: ListedChange,
    nodes: readonly NodeRecord[],
  ): Promise<UndoTarget> {
    const working = await this.#workingContent(history, change, nodes);
    const own = history.publications.find(({ id }) => id === change.revision);
    if (own && (await this.#workedOn(own, nodes, working)).length === nodes.length)
      return {
        whyNone: `revision ${shortRevision(own.id)} has worked on the failed nodes before, so the cause is a secret, the nodes' facts or the nodes themselves`,
      };
    // The nodes can be on different revisions, and only the last one that has worked on each is known.
    const covered = new Set<NodeRecord>();
    const earlier = publicationsBefore(history, change);
    const [replaced] = earlier;
    for (const target of earlier) {
      const hasFailed = await this.hasFailed(history, target);
      // A frozen node has not tested the revision, so accept a freeze only in the revision that the change replaced.
      const acceptsFreeze = target.id === replaced?.id && !hasFailed;
      const worked = await this.#workedOn(target, nodes, working, acceptsFreeze);
      for (const record of worked) covered.add(record);
      if (worked.length === nodes.length) return { target };
      if (worked.length > 0 && covered.size === nodes.length && !hasFailed) return { target };
    }
    return { whyNone: 'no earlier revision in the history is known to have worked on the failed nodes' };
  }

  /** Renders each node's working revision with today's secrets and facts, as the revisions to compare will be. */
  async #workingContent(
    history: ChangeHistory,
    change: ListedChange,
    nodes: readonly NodeRecord[],
  ): Promise<WorkingContent> {
    const { publications } = history;
    const upToChange = [change.revision, ...publicationsBefore(history, change).map(({ id }) => id)];
    const later = publications.map(({ id }) => id).filter((id) => !upToChange.includes(id));
    // The undo also withdraws a later revision that the node has confirmed.
    const revisionOf = (record: NodeRecord) => {
      const working = workingRevision(record) ?? '';
      return later.includes(working) ? withoutSecrets(record.previousRevision ?? '') : working;
    };
    const content = new Map<string, Fingerprint | undefined>();
    for (const revision of new Set(nodes.map(revisionOf))) {
      const publication = publications.find(({ id }) => id === revision);
      const candidate = publication && (await this.#context.publisher.open(publication));
      for (const record of nodes.filter((each) => revisionOf(each) === revision))
        content.set(record.identity, await candidate?.planner.evaluator.fingerprint(record, false));
    }
    return content;
  }

  /** Returns the nodes to which the revision gives content that has worked on them. */
  async #workedOn(
    publication: Publication,
    nodes: readonly NodeRecord[],
    working: WorkingContent,
    acceptsFreeze = false,
  ): Promise<NodeRecord[]> {
    const candidate = await this.#context.publisher.open(publication);
    if (candidate === undefined) return [];
    const worked: NodeRecord[] = [];
    for (const record of nodes) {
      const verdict = await candidate.planner.evaluator.content(record);
      const { fingerprint, isFrozen } = verdict;
      const isKept = isFrozen && acceptsFreeze;
      const isRunning = (hasContent(record, verdict) || isKept) && currentFallback(record) === undefined;
      const isWorkingRevision = workingRevision(record) === publication.id;
      if (isRunning || isWorkingRevision || isSameContent(fingerprint, working.get(record.identity)))
        worked.push(record);
    }
    return worked;
  }
}

/** Returns true if the node has the verdict's content. A revision that leaves a helper's node to the helper changes nothing. */
export function hasContent({ profile }: NodeRecord, { isInstalled, fingerprint }: Verdict): boolean {
  return isInstalled === true || (!profile && fingerprint?.source === 'helper');
}

/** Returns the message for a change that cannot be undone. */
export function noUndoMessage({ id }: ListedChange, why: string): string {
  return `cannot undo change ${shortChange(id)}: ${why}. To choose a revision yourself, see "slipway profiles history"`;
}

/** Two revisions that cannot be rendered are not known to be the same. */
function isSameContent(one: Fingerprint | undefined, other: Fingerprint | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  if (one.source === 'helper' || other.source === 'helper') return one.source === other.source;
  return one.digest === other.digest && !['', withoutSecret.digest].includes(one.digest);
}
