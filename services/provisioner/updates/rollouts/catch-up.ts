// Returns absent nodes to their rollouts when they check in again, and stops waiting for those that are gone. Each member
// does this for the nodes that it owns.
//
// A node that returns receives the update only if its content is known to be what was planned, which rules out a helper
// without a dry run. The rollout's batch size and failure limit still apply. The update is dropped if a later update or
// provisioning has reached the node, or if a later rollout of the same content was stopped by an operator or has failed
// on the node's profile. For example, web-1 misses change A, and change B then alters the same file. When web-1
// returns, B's rollout updates it. If B is undone first, web-1 receives A.

import {
  type Fingerprint,
  failedDryRun,
  frozen,
  isPlanned,
  parseFingerprint,
  withoutSecret,
} from '../../model/fingerprint.ts';
import { findRun, isOpen, type NodeRecord, type NodeState } from '../../model/node-record.ts';
import type { RolloutContext } from './context.ts';
import { maxLookahead } from './lookahead-size.ts';
import { frozenResult, skipped } from './operations.ts';
import { missedUpdateOf } from './pending-updates.ts';
import {
  absentPositions,
  catchUpDeadline,
  isActive,
  type NodeResult,
  type Rollout,
  untouchedCount,
} from './rollout.ts';
import { type SelectedNode, withAbsenceEnded } from './transitions.ts';

/** A node is probed for this long after each check-in. The probe makes discovery hold the stream of the next one. */
const recentMs = 60_000;

const results = {
  SUPERSEDED: {
    result: 'UNFINISHED',
    reason: 'SUPERSEDED',
    message: 'the node has returned, but a later rollout, update or provisioning takes precedence',
  },
  HELD_BACK: {
    result: 'UNFINISHED',
    reason: 'SUPERSEDED',
    message: 'the node has returned, but a later rollout of the same content has stopped',
  },
  PLAN_CHANGED: {
    result: 'UNFINISHED',
    reason: 'PLAN_CHANGED',
    message: 'the node has returned, but its content is not known to be what was planned',
  },
  FROZEN: frozenResult,
} as const;

/** A machine in these states gets the current revision with its next run. */
const unconfiguredStates: readonly NodeState[] = ['FAILED', 'REFUSED', 'DEFERRED'];

export class CatchUp {
  readonly #context: RolloutContext;

  constructor(context: RolloutContext) {
    this.#context = context;
  }

  /**
   * @param rollouts newest first
   * @param onReopened is called when a finished rollout runs again, with this member as its driver
   * @throws the store's error
   */
  async scan(rollouts: readonly Rollout[], onReopened: (id: string) => void): Promise<void> {
    for (const rollout of rollouts.filter((each) => this.#isWaiting(each))) {
      const absent = await this.#context.store.absentNodes(rollout);
      const later = rollouts
        .slice(0, rollouts.indexOf(rollout))
        .filter(({ operation, state }) => operation === 'UPDATE' && state !== 'HIDDEN');
      const awaited: SelectedNode[] = [];
      for (const node of absent) {
        const result = this.#resultWithoutNode(rollout, node);
        if (result === undefined) awaited.push(node);
        else await this.#readmit(rollout.id, node, result, onReopened);
      }
      for (const [record, node] of await this.#reachable(awaited)) {
        const decision = await this.#decide(rollout, later, node, record);
        if (decision === 'WAIT') continue;
        const result = decision === 'UPDATE' ? undefined : results[decision];
        if (decision === 'PLAN_CHANGED' || decision === 'HELD_BACK') await this.#noteMissed(rollout, node);
        await this.#readmit(rollout.id, node, result, onReopened);
      }
    }
  }

  /** Returns the result of an absent node that can never receive the update, even if it returns. */
  #resultWithoutNode({ startedAt, change }: Rollout, { identity }: SelectedNode): NodeResult | undefined {
    if (this.#context.isGone(identity))
      return { result: 'SKIPPED', reason: 'NAME_GONE', message: 'the name was retired or forgotten' };
    const record = this.#context.ownRecord(identity);
    if (record === undefined) return undefined;
    if (change !== undefined && unconfiguredStates.includes(record.state))
      return skipped('PROVISIONING', "the node's run has ended without configuring it");
    const { confirmed } = record;
    if (confirmed === undefined) return undefined;
    // A run that began before the rollout may have delivered the earlier content, however late it was confirmed.
    const beganAt = findRun(record, confirmed.runId)?.startedAt ?? confirmed.at;
    return beganAt > startedAt ? results.SUPERSEDED : undefined;
  }

  #isWaiting(rollout: Rollout): boolean {
    return catchUpDeadline(rollout, this.#context) !== undefined && rollout.returned.length < maxLookahead;
  }

  async #reachable(absent: readonly SelectedNode[]): Promise<Map<NodeRecord, SelectedNode>> {
    const { fleet, presence, clock } = this.#context;
    const found = new Map<NodeRecord, SelectedNode>();
    for (const node of absent) {
      const record = this.#context.ownRecord(node.identity);
      if (record?.state !== 'CONFIRMED' || clock.now() - (record.checkIn?.at ?? 0) > recentMs) continue;
      if (!isOpen(record.update) && !record.installation?.awaitsInspection) found.set(record, node);
    }
    if (found.size === 0 || (await fleet.obstacle('UPDATE'))) return new Map();
    await presence.probe([...found.keys()], (record, state) => state === 'CONNECTED' || found.delete(record));
    // A rollout that cannot claim its nodes would stop, and then catch up no other node.
    const names = [...found.keys()].map(({ identity }) => identity);
    return names.length > 0 && 'reason' in (await this.#context.storedRecords(names)) ? new Map() : found;
  }

  async #decide(
    rollout: Rollout,
    later: readonly Rollout[],
    { position }: SelectedNode,
    record: NodeRecord,
  ): Promise<'UPDATE' | 'WAIT' | keyof typeof results> {
    const { store, evaluator } = this.#context;
    const { update } = record;
    const isOther = update?.rollout !== rollout.id && update?.reason !== 'UNREACHABLE';
    if (isOther && (update?.requestedAt ?? 0) > rollout.startedAt) return 'SUPERSEDED';
    const [fingerprint] = await store.fingerprints(rollout, [position]);
    const planned = parseFingerprint(fingerprint);
    const precedence = await this.#precedence(later, record, planned);
    if (precedence !== undefined) return precedence;
    const isUnknown = planned?.digest === '' || planned?.digest === failedDryRun.digest;
    const actual = await evaluator.fingerprint(record, planned?.source === 'helper' && !isUnknown);
    if (actual?.digest === frozen.digest) return 'FROZEN';
    if (isUnknown || !actual?.digest) return 'PLAN_CHANGED';
    if (actual.digest === failedDryRun.digest || actual.digest === withoutSecret.digest) return 'WAIT';
    const isSame = planned ? isPlanned(planned, actual) : rollout.revision === this.#context.revision();
    return isSame ? 'UPDATE' : 'PLAN_CHANGED';
  }

  /**
   * Keeps an earlier rollout from bypassing the limits of a later one that has the same content for the node. The earlier
   * one waits while the later one may still update the node. If the later one has ended without doing so, it holds the node
   * back only if an operator has stopped it, or the node's profile has failed. Its undo lifts that.
   */
  async #precedence(
    later: readonly Rollout[],
    { identity, profile = '' }: NodeRecord,
    planned: Fingerprint | undefined,
  ): Promise<'WAIT' | 'HELD_BACK' | undefined> {
    const { store } = this.#context;
    for (const rollout of later.filter(({ isWithdrawn }) => !isWithdrawn)) {
      const position = await store.positionOf(rollout, identity);
      if (position === undefined) continue;
      const other = parseFingerprint((await store.fingerprints(rollout, [position]))[0]);
      if (planned && other && !isPlanned(planned, other)) continue;
      const awaitsNode = this.#isWaiting(rollout) && absentPositions(rollout).includes(position);
      if (isActive(rollout) || awaitsNode) return 'WAIT';
      // A finished rollout stops waiting if an operator cancels its missed updates.
      if ((rollout.stop?.reason ?? 'OPERATOR') === 'OPERATOR') return 'HELD_BACK';
      const failedProfiles = await this.#context.failedProfiles?.();
      const mayHaveFailed = profile === '' || (failedProfiles?.has(profile) ?? true);
      if (rollout.counts.FAILED > 0 && mayHaveFailed) return 'HELD_BACK';
    }
    return undefined;
  }

  async #noteMissed(rollout: Rollout, { identity, position }: SelectedNode): Promise<void> {
    const revisionInUse = this.#context.revision();
    const [fingerprint] = await this.#context.store.fingerprints(rollout, [position]);
    this.#context.noteMissed(identity, { ...missedUpdateOf(rollout), fingerprint, revisionInUse });
  }

  /** Gives an absent node its result or, without one, returns it to the rollout. */
  async #readmit(
    id: string,
    node: SelectedNode,
    result: NodeResult | undefined,
    onReopened: (id: string) => void,
  ): Promise<void> {
    const { store, membership } = this.#context;
    let isReopened = false;
    await store.change(id, (current) => {
      const next = this.#isWaiting(current) ? withAbsenceEnded(current, node, result) : current;
      isReopened = next.state === 'FINISHED' && untouchedCount(next) > 0;
      return isReopened
        ? { ...next, state: 'RUNNING', driver: membership.self.instance, endedAt: undefined }
        : next;
    });
    if (isReopened) onReopened(id);
  }
}
