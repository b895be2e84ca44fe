// Decides which rollouts need an operator. It uses only the shared stores and the profiles, so every cluster member gives
// the same answer, also after a restart.

import { LRUCache } from 'lru-cache';
import { shortChange } from '../../../../shared/model/change-id.ts';
import type { ContentFailure } from '../../model/content-failure.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { isStillMissed } from '../../monitoring/diagnosis/updates.ts';
import type { RolloutSite } from './context.ts';
import { missedUpdateOf } from './pending-updates.ts';
import { hasEditedNextNode } from './planned.ts';
import { absentPositions, isActive, type Rollout, untouchedCount, untouchedPositions } from './rollout.ts';

export interface RolloutUndo {
  readonly change: string;
  /** The revision to go back to, if there is one. */
  readonly revision: string | undefined;
  /** Another node on which that revision has failed. */
  readonly failedOn?: string | undefined;
  /** Why the provisioner did not undo the change, although it was asked to. */
  readonly declined: string | undefined;
}

export interface AttentionSources extends RolloutSite {
  readonly results: {
    failedUpdates(): Promise<
      readonly { readonly failure: ContentFailure; readonly servedBy: string | undefined }[]
    >;
  };
  /** Returns undefined if the site does not publish its profiles. */
  undoOf(rollout: Rollout): Promise<RolloutUndo | undefined>;
}

export interface RolloutFailure {
  /** True if a profile still gives a node the content with which its update failed. */
  readonly servesFailedProfile: boolean;
  readonly undoRevision?: string | undefined;
  readonly undoChange?: string | undefined;
  readonly undoFailedOn?: string | undefined;
  readonly undoDeclined?: string | undefined;
}

export interface ListedRollout extends Rollout, RolloutFailure {
  readonly needsFollowUp: boolean;
  /** Undefined unless it needs a follow-up. */
  readonly canResume: boolean | undefined;
  /** Undefined unless it needs an operator. */
  readonly advice: string | undefined;
}

/** Bounds the remaining nodes whose records each poll reads for a stopped rollout. */
const sampleSize = 50;

/** Methods reject with the store's error. */
export class RolloutAttention {
  /** The latest result of {@link list}. */
  lastListed: readonly ListedRollout[] = [];
  readonly #site: AttentionSources;
  /** A selection never changes, and views list the rollouts at every poll. */
  readonly #selected = new LRUCache<string, ReadonlySet<string>>({ max: 2_000 });

  constructor(site: AttentionSources) {
    this.#site = site;
  }

  /** Returns the rollouts, newest first. */
  async list(): Promise<ListedRollout[]> {
    const listed: ListedRollout[] = [];
    const rollouts = await this.#site.store.list();
    const serving = await this.#servingFailures();
    for (const rollout of rollouts.filter(({ state }) => state !== 'HIDDEN')) {
      const needsFollowUp = await this.#needsFollowUp(rollout, listed);
      const canResume = needsFollowUp ? await this.canResume(rollout) : undefined;
      const found = { ...rollout, ...(await this.#failureOf(rollout, serving)), needsFollowUp, canResume };
      listed.push({ ...found, advice: adviceFor(found) });
    }
    this.lastListed = listed;
    return listed;
  }

  /** Returns the IDs of the rollouts that need an operator, or whose update a node still misses. */
  async unresolved(): Promise<Set<string>> {
    const ids = new Set<string>();
    const missedLater = new Set<string>();
    for (const rollout of await this.list()) {
      const absent = rollout.operation === 'UPDATE' ? await this.#site.store.absentNodes(rollout) : [];
      const names = absent.map(({ identity }) => identity).filter((name) => !missedLater.has(name));
      for (const name of names) missedLater.add(name);
      const isMissed = (await this.#records(sample(names))).some(
        (record) => record.state === 'CONFIRMED' && isStillMissed(record, missedUpdateOf(rollout)),
      );
      if (rollout.needsFollowUp || rollout.servesFailedProfile || isMissed) ids.add(rollout.id);
    }
    return ids;
  }

  async failureOf(rollout: Rollout): Promise<RolloutFailure> {
    return await this.#failureOf(rollout, await this.#servingFailures());
  }

  async #failureOf(rollout: Rollout, serving: ReadonlySet<string | undefined>): Promise<RolloutFailure> {
    const servesFailedProfile = serving.has(rollout.id);
    const undo = servesFailedProfile && !isActive(rollout) ? await this.#site.undoOf(rollout) : undefined;
    const undoChange = undo?.revision === undefined ? undefined : undo.change;
    return {
      servesFailedProfile,
      undoRevision: undo?.revision,
      undoChange,
      undoFailedOn: undo?.failedOn,
      undoDeclined: undo?.declined,
    };
  }

  /** Returns the rollouts whose failed content is still served. */
  async #servingFailures(): Promise<Set<string | undefined>> {
    const failed = await this.#site.results.failedUpdates();
    return new Set(
      failed.filter(({ servedBy }) => servedBy !== undefined).map(({ failure }) => failure.rollout),
    );
  }

  /** Returns undefined unless the rollout is stopped. */
  async canResume(rollout: Rollout): Promise<boolean | undefined> {
    if (rollout.state !== 'STOPPED') return undefined;
    return !(await hasEditedNextNode(this.#site, rollout));
  }

  /** Returns true if a remaining node still needs the operation, and no later rollout has taken that node over. */
  async #needsFollowUp(rollout: Rollout, later: readonly Rollout[]): Promise<boolean> {
    const { store } = this.#site;
    const { id, state, operation, force, isWithdrawn, isAbandoned, endedAt = 0 } = rollout;
    if (state !== 'STOPPED' || isWithdrawn || isAbandoned) return false;
    let names = await store.identities(id, sampleOfRemaining(rollout));
    const successors = later.filter((each) => each.operation === operation && !each.isWithdrawn);
    for (const successor of successors) {
      const continued = await this.#continuedBy(successor, names);
      names = names.filter((name) => !continued.has(name));
    }
    const remaining = await this.#records(names);
    if (operation !== 'UPDATE' || force) return remaining.some(({ retiredAt }) => retiredAt === undefined);
    return remaining.some((record) => stillNeedsUpdate(record, endedAt));
  }

  /** Returns those of the names that the rollout has selected. */
  async #continuedBy(rollout: Rollout, names: readonly string[]): Promise<ReadonlySet<string>> {
    const key = [rollout.id, ...names].join(' ');
    const cached = this.#selected.get(key);
    if (cached !== undefined) return cached;
    const selected = new Set<string>();
    for (const name of names)
      if ((await this.#site.store.positionOf(rollout, name)) !== undefined) selected.add(name);
    this.#selected.set(key, selected);
    return selected;
  }

  async #records(identities: readonly string[]): Promise<readonly NodeRecord[]> {
    return identities.length === 0 ? [] : await this.#site.records(identities);
  }
}

function adviceFor(rollout: Omit<ListedRollout, 'advice'>): string | undefined {
  const { id, counts, needsFollowUp, servesFailedProfile, canResume, undoDeclined } = rollout;
  const failures = `"slipway rollout show ${id}" lists the failures`;
  const declined =
    undoDeclined === undefined ? '' : `The change was not undone automatically: ${undoDeclined}. `;
  if (servesFailedProfile)
    return `${declined}${undoAdvice(rollout)}, or repair the failed nodes and update them. ${failures}`;
  if (!needsFollowUp) return undefined;
  const abandon = `To leave its remaining nodes as they are, run "slipway rollout stop ${id} --abandon"`;
  if (!canResume)
    return `The profiles have changed since rollout ${id}. Run "slipway plan", which shows what is left to do. ${abandon}`;
  const resume = `run "slipway rollout resume ${id}" while the site is ready and not paused`;
  if (counts.FAILED > 0) return `${failures}. Fix their cause, then ${resume}. ${abandon}`;
  return `To continue, ${resume}. ${abandon}`;
}

function undoAdvice({ undoChange, undoFailedOn }: RolloutFailure): string {
  if (undoChange === undefined) return 'Fix or revert the profile or its secrets';
  const caution = undoFailedOn === undefined ? '' : ` (the earlier revision has failed on ${undoFailedOn})`;
  return `Undo the change with "slipway apply --undo ${shortChange(undoChange)}"${caution}, fix the profile`;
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

/** A node that has been current or provisioned since the rollout's end is outdated only by a later edit. */
function stillNeedsUpdate(record: NodeRecord, endedAt: number): boolean {
  const { state, assessment, confirmed, becameCurrentAt = 0 } = record;
  if (state !== 'CONFIRMED' || assessment?.isFrozen || hasCurrentProfile(record)) return false;
  return Math.max(becameCurrentAt, confirmed?.at ?? 0) <= endedAt;
}

/** Returns false for a helper's node, because an assessment never calls the helper. */
function hasCurrentProfile({ profile, assessment }: NodeRecord): boolean {
  return Boolean(profile) && (assessment?.condition === 'CURRENT' || assessment?.condition === 'MODIFIED');
}
