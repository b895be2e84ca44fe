// Lists the nodes on which content has failed. Each node's record holds its result, and the keyed store only indexes the
// names, so that no view scans the fleet.

import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { findCause } from '../../../../shared/model/causes.ts';
import { startOfRun } from '../../../../shared/model/identity.ts';
import { type ContentFailure, contentFailureOf, isLastingFailure } from '../../model/content-failure.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { rejectionCause } from '../../model/outcome.ts';
import { hasServiceFinding, serviceProblemsOf } from '../../model/service-problems.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Listed, Space } from '../../state/store/space.ts';
import type { Planner } from '../plan/planner.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import type { Rollout } from '../rollouts/rollout.ts';
import type { RolloutStore } from '../rollouts/rollout-store.ts';

export interface ContentResultsOptions
  extends Pick<RolloutSite, 'records' | 'ownRecord' | 'isGone' | 'revision'> {
  readonly store: KeyedStore;
  readonly rollouts: Pick<RolloutStore, 'latestResults' | 'change'>;
  readonly planner: () => Pick<Planner, 'evaluator' | 'firstConfiguration'>;
}

export interface FailedNode {
  readonly record: NodeRecord;
  readonly failure: ContentFailure;
  /** The node's profile, if that still has the failed content. */
  readonly servedBy: string | undefined;
}

interface RolloutFailure {
  readonly identity: string;
  /** As in `Cause`. */
  readonly keepsFiles: boolean;
}

export const failedContentSchema = z.object({ runId: z.string() });

type IndexEntry = z.infer<typeof failedContentSchema>;

/** Views read the index at every poll. New machines can fail without limit, and a few suffice to warn of their profile. */
const maxRead = {
  /**
   * The nodes with a failed update that problems, advice and undos consider.
   * @limit rollouts Only the first by name are considered.
   */
  update: 2_000,
  /**
   * The nodes with a failed first configuration that problems, advice and undos consider.
   * @limit rollouts Only the first by name are considered.
   */
  first: 100,
  /**
   * The nodes that failed in one change and have been updated again, which problems, advice and undos also consider.
   * @limit rollouts Only the first by name are considered.
   */
  rollouts: 100,
};
const pageSize = 100;
const failureEvents: readonly string[] = ['UPDATE_FINISHED', 'UPDATE_FAILED', 'ACTIVATION_FAILED'];

export class ContentResults implements EventSink {
  readonly #options: ContentResultsOptions;
  /** The keys are `update/NAME` and `first/NAME`, for a failed update and a failed first configuration. */
  readonly #index: Space<IndexEntry>;
  /** The run IDs that could not be stored yet, by key. */
  readonly #unwritten = new Map<string, string>();
  readonly #served = new LRUCache<string, Pick<FailedNode, 'servedBy'>>({ max: 10_000 });
  /** Caches `#failuresIn`, which reads every result of its rollouts, and which views call at every poll. */
  readonly #failedIn = new LRUCache<string, RolloutFailure[]>({ max: 200 });

  constructor(options: ContentResultsOptions) {
    this.#options = options;
    this.#index = new Space(options.store, 'failed-content', failedContentSchema);
  }

  /** Must receive each event after the records. */
  publish(event: ProvisioningEvent): void {
    const isRejection = event.type === 'RUN_FINISHED' && event.cause === rejectionCause;
    if (!(isRejection || failureEvents.includes(event.type)) || !('identity' in event)) return;
    const record = this.#options.ownRecord(event.identity);
    if (record !== undefined) void this.adopt([record]);
  }

  /** Indexes the failures in the records, which an older release or a crash may have left out. Never rejects. */
  async adopt(records: readonly NodeRecord[]): Promise<void> {
    for (const record of records) {
      const failure = contentFailureOf(record);
      if (failure === undefined) continue;
      await this.#write(keyOf(record), failure.runId);
      await this.#noteIfLate(record, failure);
    }
  }

  /** See {@link RolloutSite.noteFailure}. */
  noteUpdate(identity: string, runId: string): Promise<void> {
    return this.#write(`update/${identity}`, runId);
  }

  /** Returns the nodes whose update has failed. @throws the store's error */
  failedUpdates(): Promise<FailedNode[]> {
    return this.#read('update');
  }

  /**
   * Returns the nodes on which the rollouts' content has failed, unless it has succeeded there since. Unlike a record, a
   * rollout keeps a failure after other content has replaced it.
   *
   * @param rollouts of one revision, newest first
   * @throws the store's error
   */
  async failedIn(rollouts: readonly Rollout[]): Promise<string[]> {
    const failures = await this.#failuresIn(rollouts);
    const withFiles = failures.filter(({ keepsFiles }) => keepsFiles).map(({ identity }) => identity);
    const records = withFiles.length === 0 ? [] : await this.#options.records(withFiles);
    const endedAt = Math.max(...rollouts.map((rollout) => rollout.endedAt ?? Number.POSITIVE_INFINITY));
    const open = records.filter((record) => hasFindingSince(record, endedAt));
    const unrepaired = new Set<string>(open.map(({ identity }) => identity));
    return failures
      .filter(({ identity, keepsFiles }) => !keepsFiles || unrepaired.has(identity))
      .map(({ identity }) => identity);
  }

  async #failuresIn(rollouts: readonly Rollout[]): Promise<RolloutFailure[]> {
    const relevant = rollouts.slice(
      0,
      rollouts.findLastIndex(({ counts, lateFailure }) => counts.FAILED > 0 || lateFailure) + 1,
    );
    const key = JSON.stringify(relevant.map(({ id, counts, lateFailure }) => [id, counts, lateFailure]));
    const cached = this.#failedIn.get(key);
    if (cached !== undefined) return cached;
    const failed = new Map<string, boolean>();
    for (const rollout of relevant.toReversed()) {
      for await (const { identity, result, reason, cause } of this.#options.rollouts.latestResults(rollout)) {
        const keepsFiles = findCause(reason)?.keepsFiles === true;
        if (result === 'SUCCEEDED') failed.delete(identity);
        else if (result === 'FAILED' && (keepsFiles || isLastingFailure(reason, cause)))
          failed.set(identity, keepsFiles);
      }
      if (rollout.lateFailure !== undefined) failed.set(rollout.lateFailure, false);
    }
    const names = [...failed.keys()].sort().slice(0, maxRead.rollouts);
    const failures = names.map((identity) => ({ identity, keepsFiles: failed.get(identity) === true }));
    this.#failedIn.set(key, failures);
    return failures;
  }

  /** Returns up to two failed nodes for each profile that still has their content. @throws the store's error */
  async failedProfiles(): Promise<Map<string, string[]>> {
    const profiles = new Map<string, string[]>();
    for (const { record, servedBy } of [...(await this.#read('update')), ...(await this.#read('first'))])
      if (servedBy !== undefined)
        profiles.set(servedBy, [...(profiles.get(servedBy) ?? []), record.identity].slice(0, 2));
    return profiles;
  }

  async #read(kind: 'update' | 'first'): Promise<FailedNode[]> {
    for (const [key, runId] of [...this.#unwritten]) await this.#write(key, runId);
    const prefix = `${kind}/`;
    const failed: FailedNode[] = [];
    for await (const page of this.#index.pages({ prefix, pageSize })) {
      failed.push(...(await this.#resolve(page, prefix)));
      if (failed.length >= maxRead[kind]) break;
    }
    return failed;
  }

  async #resolve(entries: readonly Listed<IndexEntry>[], prefix: string): Promise<FailedNode[]> {
    const { records, ownRecord, isGone } = this.#options;
    const names = entries.map(({ key }) => key.slice(prefix.length));
    const others = names.filter((name) => ownRecord(name) === undefined);
    const stored = others.length === 0 ? [] : await records(others);
    const failed: FailedNode[] = [];
    for (const { key, value, version } of entries) {
      const identity = key.slice(prefix.length);
      const own = ownRecord(identity);
      const record = own ?? stored.find((each) => each.identity === identity);
      const failure = record && keyOf(record) === key ? contentFailureOf(record, value?.runId) : undefined;
      if (record && failure) failed.push({ record, failure, ...(await this.#servedBy(record, failure)) });
      // Only the owner's record cannot lag behind the entry. The next read repeats a failed deletion.
      else if (own !== undefined || isGone(identity))
        await this.#index
          .at(key)
          .deleteIf(version)
          .catch(() => {});
    }
    return failed;
  }

  async #servedBy(record: NodeRecord, { runId }: ContentFailure): Promise<Pick<FailedNode, 'servedBy'>> {
    const key = [record.identity, runId, record.updatedAt, this.#options.revision()].join(' ');
    const found = this.#served.get(key) ?? {
      servedBy: await profileWithFailure(this.#options.planner(), record),
    };
    this.#served.set(key, found);
    return found;
  }

  /** Stores a failure in a rollout that may have stopped waiting for it, because the node's next update erases it from the record. */
  async #noteIfLate({ identity }: NodeRecord, { rollout, reason }: ContentFailure): Promise<void> {
    if (!rollout || !isLastingFailure(reason)) return;
    const note = (it: Rollout) => {
      // The driver of a stopping rollout can give up on the node before it sees this record.
      const mayBeLate = it.stop !== undefined || it.counts.FAILED + it.counts.UNFINISHED > 0;
      return mayBeLate && it.lateFailure === undefined ? { ...it, lateFailure: identity } : it;
    };
    // The store logs its own outages.
    await this.#options.rollouts.change(rollout, note).catch(() => {});
  }

  /** Always writes a new version, so that a deletion that was decided earlier fails. */
  async #write(key: string, runId: string): Promise<void> {
    this.#unwritten.delete(key);
    const entry = this.#index.at(key);
    // The store logs its own outages.
    await entry.set({ runId }).catch(() => this.#unwritten.set(key, runId));
  }
}

/**
 * Returns a failed node's profile in the planner's revision, if that profile has the failed content.
 *
 * @throws the store's error
 */
export async function profileWithFailure(
  planner: Pick<Planner, 'evaluator' | 'firstConfiguration'>,
  record: NodeRecord,
): Promise<string | undefined> {
  if (record.state !== 'CONFIRMED') {
    const { result, profile } = await planner.firstConfiguration(record);
    return result === 'UNCHANGED' ? profile : undefined;
  }
  const { profile, supersedes, isInstalled, isFrozen } = await planner.evaluator.content(record);
  // Without a plan or a delivery, a fix looks like any other edit, so only a revert counts.
  const isReverted = isInstalled && !record.update?.fingerprint && record.agentFallback === undefined;
  return supersedes !== undefined || isReverted || isFrozen ? undefined : profile || undefined;
}

/**
 * Returns true if the node's finding about a service still counts against a rollout that has left one. A later forced run
 * clears the rollout's finding, and a new finding from an update counts against that update's change. A provisioning belongs
 * to no change and sends all content again, so any finding that dates from the last one, or from before it, counts.
 *
 * @param endedAt when the rollout ended
 */
function hasFindingSince(record: NodeRecord, endedAt: number): boolean {
  const { forcedBy, reason, confirmed } = record;
  if (!hasServiceFinding(record)) return false;
  if (forcedBy === undefined || startOfRun(forcedBy) <= endedAt) return true;
  const isFromProvisioning = serviceProblemsOf(record).some(({ runId }) => runId <= (confirmed?.runId ?? ''));
  return isFromProvisioning || reason === 'ROLLBACK_FAILED';
}

function keyOf({ state, identity }: NodeRecord): string {
  return `${state === 'CONFIRMED' ? 'update' : 'first'}/${identity}`;
}
