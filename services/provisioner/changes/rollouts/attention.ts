// Decides which rollouts need an operator. It uses only the shared stores and the profiles, so every cluster member gives
// the same answer, also after a restart.

import { LRUCache } from 'lru-cache';
import { findCause } from '../../../../shared/model/causes.js';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.js';
import { currentFallback } from '../../model/agent-upgrade.js';
import { parseFingerprint } from '../../model/fingerprint.js';
import { lastDeliveredRun, type NodeRecord } from '../../model/node-record.js';
import type { RolloutSite } from './context.js';
import { checkProfiles, hasEditedNextNode } from './planned.js';
import { absentPositions, type Rollout, untouchedCount, untouchedPositions } from './rollout.js';

export interface ListedRollout extends Rollout {
  readonly needsFollowUp: boolean;
  readonly servesFailedProfile: boolean;
  /** Undefined unless it needs a follow-up. */
  readonly canResume: boolean | undefined;
  readonly undoRevision: string | undefined;
  /** Undefined unless it needs an operator. */
  readonly advice: string | undefined;
}

interface Failures {
  /** The rollout's count of failures when they were read. */
  readonly count: number;
  /** The nodes whose failure concerns their content, oldest first. */
  readonly identities: readonly string[];
  /** A sample of them, with their planned fingerprints. */
  readonly sampled: ReadonlyMap<string, string | undefined>;
}

const followUpMs = 7 * 86_400_000;
/** Bounds the records that each poll reads for a rollout. */
const sampleSize = 50;

/** Methods reject with the store's error. */
export class RolloutAttention {
  /** The latest result of {@link list}. */
  lastListed: readonly ListedRollout[] = [];
  readonly #site: RolloutSite;
  readonly #failures = new LRUCache<string, Failures>({ max: 300 });

  constructor(site: RolloutSite) {
    this.#site = site;
  }

  /** Returns the rollouts, newest first. */
  async list(): Promise<ListedRollout[]> {
    const listed: ListedRollout[] = [];
    for (const rollout of await this.#site.store.list()) {
      if (rollout.state === 'HIDDEN') continue;
      const needsFollowUp = await this.#needsFollowUp(rollout, listed);
      const servesFailedProfile = await this.servesFailedProfile(rollout);
      const canResume = needsFollowUp ? await this.canResume(rollout) : undefined;
      const undoRevision = await this.undoRevision(rollout);
      const found = { ...rollout, needsFollowUp, servesFailedProfile, canResume, undoRevision };
      listed.push({ ...found, advice: adviceFor(found) });
    }
    this.lastListed = listed;
    return listed;
  }

  /** Returns true if a profile still gives a node the content with which its update failed. */
  async servesFailedProfile(rollout: Rollout): Promise<boolean> {
    if (rollout.operation !== 'UPDATE') return false;
    const failures = new Map([
      ...(await this.#failuresOf(rollout)),
      ...(await this.#failuresAfterStop(rollout)),
    ]);
    for (const record of await this.#confirmed([...failures.keys()])) {
      const fingerprint = failures.get(record.identity);
      const planned = parseFingerprint(fingerprint);
      const hasProfile = planned ? planned.source !== 'helper' : Boolean(record.profile);
      if (!hasProfile || hasLaterResult(record, rollout)) continue;
      // Without a fingerprint, a fix looks like any other edit, so only a revert counts.
      if (!planned && !hasCurrentProfile(record)) return true;
      if ((await checkProfiles(this.#site, rollout, fingerprint, record)) === 'PLANNED') return true;
    }
    return false;
  }

  /**
   * Returns the revision to go back to, if an update to the current published revision has failed. It is the latest one
   * that has not failed on the same nodes, so that a failed fix does not lead back to the fault.
   */
  async undoRevision(rollout: Rollout): Promise<string | undefined> {
    const candidates = this.#site.undoCandidates?.() ?? [];
    const current = withoutSecrets(this.#site.revision());
    if (candidates.length === 0 || !isFailedUpdateTo(current, rollout)) return undefined;
    const nodes = await this.#confirmed([...(await this.#failuresOf(rollout)).keys()]);
    // If the nodes have worked with this revision, something else has changed, such as a secret.
    if (nodes.length > 0 && nodes.every((node) => hasWorkedWith(node, current))) return undefined;
    const rollouts = await this.#site.store.list();
    for (const revision of candidates)
      if (!(await this.#hasFailedOn(nodes, revision, rollouts))) return revision;
    return undefined;
  }

  /** Returns undefined unless the rollout is stopped. */
  async canResume(rollout: Rollout): Promise<boolean | undefined> {
    if (rollout.state !== 'STOPPED') return undefined;
    return !(await hasEditedNextNode(this.#site, rollout));
  }

  async #needsFollowUp(rollout: Rollout, later: readonly Rollout[]): Promise<boolean> {
    const { store, clock } = this.#site;
    const { id, state, operation, stop, force, endedAt = 0 } = rollout;
    if (state !== 'STOPPED' || clock.now() - endedAt >= followUpMs) return false;
    const successors = later.filter((each) => each.operation === operation);
    if (successors.some(({ nodes }) => nodes >= untouchedCount(rollout))) return false;
    // After an edit, the new plan may select fewer nodes.
    if (successors.length > 0 && (stop?.reason === 'PROFILES_CHANGED' || !(await this.canResume(rollout))))
      return false;
    const remaining = await this.#records(await store.identities(id, sampleOfRemaining(rollout)));
    if (operation !== 'UPDATE' || force) return remaining.some(({ retiredAt }) => retiredAt === undefined);
    return remaining.some((record) => record.state === 'CONFIRMED' && !hasCurrentProfile(record));
  }

  async #hasFailedOn(
    nodes: readonly NodeRecord[],
    revision: string,
    rollouts: readonly Rollout[],
  ): Promise<boolean> {
    const without = nodes.filter((node) => !hasWorkedWith(node, revision));
    for (const rollout of rollouts.filter((each) => isFailedUpdateTo(revision, each))) {
      const failures = await this.#failuresOf(rollout);
      if (without.some(({ identity }) => failures.has(identity))) return true;
    }
    return false;
  }

  /** Returns a sample of the failed nodes, with their planned fingerprints. */
  async #failuresOf(rollout: Rollout): Promise<ReadonlyMap<string, string | undefined>> {
    const { store } = this.#site;
    if (rollout.counts.FAILED === 0) return new Map();
    const count = rollout.counts.FAILED;
    const key = `${rollout.id} ${this.#site.storeId()}`;
    const cached = this.#failures.get(key);
    if (cached !== undefined && cached.count >= count) return cached.sampled;
    const added: string[] = [];
    let unread = count - (cached?.count ?? 0);
    for await (const { identity, result, reason } of store.latestResults(rollout)) {
      if (result !== 'FAILED') continue;
      if (concernsContent(reason)) added.push(identity);
      unread -= 1;
      if (unread === 0) break;
    }
    const identities = [...(cached?.identities ?? []), ...added.reverse()];
    const sampled = new Map<string, string | undefined>();
    for (const name of sample(identities))
      sampled.set(name, cached?.sampled.get(name) ?? (await store.fingerprintOf(rollout, name)));
    this.#failures.set(key, { count, identities, sampled });
    return sampled;
  }

  /** A node that a stop has left unfinished has its result only in its record. */
  async #failuresAfterStop(rollout: Rollout): Promise<Map<string, string | undefined>> {
    const { store } = this.#site;
    const failures = new Map<string, string | undefined>();
    const unfinished = await this.#confirmed(
      await store.identities(rollout.id, sample(rollout.abandoned ?? [])),
    );
    for (const { identity, update } of unfinished)
      if (update?.rollout === rollout.id && update.state === 'FAILED' && concernsContent(update.reason))
        failures.set(identity, await store.fingerprintOf(rollout, identity));
    return failures;
  }

  async #confirmed(identities: readonly string[]): Promise<NodeRecord[]> {
    return (await this.#records(identities)).filter(({ state }) => state === 'CONFIRMED');
  }

  async #records(identities: readonly string[]): Promise<readonly NodeRecord[]> {
    return identities.length === 0 ? [] : await this.#site.records(identities);
  }
}

function adviceFor(rollout: Omit<ListedRollout, 'advice'>): string | undefined {
  const { id, counts, needsFollowUp, servesFailedProfile, canResume, undoRevision } = rollout;
  const failures = `"slipway rollout show ${id}" lists the failures`;
  const undo =
    undoRevision === undefined ? '' : ` with "slipway apply --revision ${shortRevision(undoRevision)}"`;
  if (servesFailedProfile)
    return `Fix or revert the profile${undo}, or repair the failed nodes and update them. ${failures}`;
  if (!needsFollowUp) return undefined;
  if (!canResume)
    return `The profiles have changed since rollout ${id}. Run "slipway plan", which shows what is left to do`;
  const resume = `run "slipway rollout resume ${id}" while the site is ready and not paused`;
  if (counts.FAILED > 0) return `${failures}. Fix their cause, then ${resume}`;
  return `To continue, ${resume}`;
}

function isFailedUpdateTo(revisionId: string, { operation, counts, revision }: Rollout): boolean {
  return operation === 'UPDATE' && counts.FAILED > 0 && withoutSecrets(revision) === revisionId;
}

/** Returns true if the node has installed the revision, and has not fallen back to its previous agent. */
function hasWorkedWith(record: NodeRecord, revisionId: string): boolean {
  return withoutSecrets(record.revision ?? '') === revisionId && currentFallback(record) === undefined;
}

function sample<T>(items: readonly T[]): T[] {
  return items.filter((_, index) => index % Math.ceil(items.length / sampleSize) === 0);
}

/** Returns a sample of the positions of the untouched and the absent nodes. */
function sampleOfRemaining(rollout: Rollout): number[] {
  const untouched = untouchedCount(rollout);
  const positions = sample(absentPositions(rollout));
  for (let offset = 0; offset < untouched; offset += Math.ceil(untouched / sampleSize))
    positions.push(...untouchedPositions(rollout, offset, 1));
  return positions;
}

function concernsContent(reason: string): boolean {
  return findCause(reason)?.rollout === undefined;
}

/** Returns false for a helper's node, because an assessment never calls the helper. */
function hasCurrentProfile({ profile, assessment }: NodeRecord): boolean {
  return Boolean(profile) && (assessment?.condition === 'CURRENT' || assessment?.condition === 'MODIFIED');
}

/** Returns true if the node has succeeded since, or if another rollout now reports its failure. */
function hasLaterResult(record: NodeRecord, { id }: Rollout): boolean {
  const { update } = record;
  if (
    update?.state === 'FAILED' &&
    update.rollout &&
    concernsContent(update.reason) &&
    (lastDeliveredRun(record) ?? '') <= update.runId
  )
    return update.rollout !== id;
  // The IDs of runs and rollouts sort by time.
  return ((update?.state === 'UNCHANGED' ? update.runId : lastDeliveredRun(record)) ?? '') > id;
}
