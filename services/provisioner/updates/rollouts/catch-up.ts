// Returns absent nodes to their rollouts when they check in again. Each member does this for the nodes that it owns.

import { isOpen, type NodeRecord } from '../../model/node-record.js';
import type { RolloutContext } from './context.js';
import { lookaheadSize } from './lookahead.js';
import { skipped } from './operations.js';
import { isCertainlyPlanned } from './planned.js';
import {
  absentPositions,
  catchUpDeadline,
  type NodeResult,
  type Rollout,
  untouchedCount,
} from './rollout.js';
import { type SelectedNode, withReturned } from './transitions.js';

/** A node is probed for this long after each check-in. The probe makes discovery hold the stream of the next one. */
const recentMs = 60_000;

export class CatchUp {
  readonly #context: RolloutContext;
  /** Each rollout's absent nodes, so that a scan reads no pages until they change. */
  #cache = new Map<string, readonly SelectedNode[]>();

  constructor(context: RolloutContext) {
    this.#context = context;
  }

  /**
   * @param rollouts newest first, because a node takes only the newest update that it has missed
   * @param onReopened is called when a finished rollout runs again, with this member as its driver
   * @throws the store's error
   */
  async scan(rollouts: readonly Rollout[], onReopened: (id: string) => void): Promise<void> {
    const previous = this.#cache;
    this.#cache = new Map();
    const handled = new Set<string>();
    for (const rollout of rollouts.filter((each) => this.#isWaiting(each))) {
      const key = `${rollout.id} ${rollout.absent}`;
      const absent = previous.get(key) ?? (await this.#absentNodes(rollout));
      this.#cache.set(key, absent);
      for (const [record, node] of await this.#reachable(
        absent.filter(({ identity }) => !handled.has(identity)),
      )) {
        handled.add(node.identity);
        const result = await this.#whyNot(rollout, node, record);
        if (await this.#readmit(rollout.id, node, result)) onReopened(rollout.id);
      }
    }
  }

  #isWaiting(rollout: Rollout): boolean {
    return catchUpDeadline(rollout, this.#context) !== undefined && rollout.returned.length < lookaheadSize;
  }

  async #absentNodes(rollout: Rollout): Promise<SelectedNode[]> {
    const positions = absentPositions(rollout);
    const identities = await this.#context.store.identities(rollout.id, positions);
    return positions.map((position, index) => ({ position, identity: identities[index] ?? '' }));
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
    return found;
  }

  /** Returns the node's result if it must not receive the update. */
  async #whyNot(
    rollout: Rollout,
    { position }: SelectedNode,
    record: NodeRecord,
  ): Promise<NodeResult | undefined> {
    const { update, confirmed } = record;
    const isOther = update?.rollout !== rollout.id && update?.reason !== 'UNREACHABLE';
    if (Math.max((isOther && update?.requestedAt) || 0, confirmed?.at ?? 0) > rollout.startedAt)
      return skipped('SUPERSEDED', 'the node has returned, and a later update or provisioning came first');
    const [fingerprint] = await this.#context.store.fingerprints(rollout, [position]);
    if (await isCertainlyPlanned(this.#context, rollout, fingerprint, record)) return undefined;
    return skipped(
      'PLAN_CHANGED',
      'the node has returned, but its content is not known to be what was planned',
    );
  }

  /** Returns true if the rollout had finished, and now runs again. */
  async #readmit(id: string, node: SelectedNode, result: NodeResult | undefined): Promise<boolean> {
    const { store, membership } = this.#context;
    let isReopened = false;
    await store.change(id, (current) => {
      const next = this.#isWaiting(current) ? withReturned(current, node, result) : current;
      isReopened = next.state === 'FINISHED' && untouchedCount(next) > 0;
      return isReopened
        ? { ...next, state: 'RUNNING', driver: membership.self.instance, endedAt: undefined }
        : next;
    });
    return isReopened;
  }
}
