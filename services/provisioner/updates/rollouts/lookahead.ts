// Calls in a rollout's next nodes before their turn, and finds out which of them are ready and which are absent.

import { waitAtMost } from '../../../../shared/async/clock.js';
import { formatDuration } from '../../../../shared/config/durations.js';
import { isCallHome } from '../../../../shared/model/route.js';
import type { Presence } from '../../../../shared/tunnel/protocol.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { RolloutSite } from './context.js';
import type { Ending } from './endings.js';
import { canBeAbsent } from './operations.js';
import { type Rollout, untouchedPositions } from './rollout.js';
import type { SelectedNode } from './transitions.js';

/** Times are monotonic. */
interface Candidate extends SelectedNode {
  record?: NodeRecord | undefined;
  state: 'NEW' | Presence;
  /** When the node entered this state, and when a probe last confirmed it. */
  since: number;
  probedAt: number;
  /** Infinite during a probe, and if none is needed. */
  dueAt: number;
  /** When the node was added, or was last connected. */
  missingSince: number;
}

/** With check-ins every five minutes, about three of these nodes connect each second. It is half of the default `max_streams`. */
export const lookaheadSize = 1_000;
const probeIntervalMs = 1_000;
/** A node keeps its turn for this long while its first probe runs. */
const firstProbeMs = 3_000;
const firstProbeWaitMs = 250;
/** Covers the restart of an agent. */
const overdueMs = 10_000;

export class Lookahead {
  readonly #site: RolloutSite;
  /** By position, in ascending order. */
  #candidates = new Map<number, Candidate>();
  readonly #retries = new Map<number, { readonly kinds: readonly Ending['kind'][]; readonly at: number }>();
  #lastTakenAt = Number.NEGATIVE_INFINITY;

  constructor(site: RolloutSite) {
    this.#site = site;
  }

  /** Follows the rollout's untouched nodes, and starts the probes that are due. @throws the store's error */
  async refresh(rollout: Rollout): Promise<void> {
    const { store, clock } = this.#site;
    const positions = untouchedPositions(rollout, 0, lookaheadSize);
    const added = positions.filter((position) => !this.#candidates.has(position));
    const identities = await store.identities(rollout.id, added);
    const now = clock.monotonic();
    const times = { since: now, probedAt: now, dueAt: now, missingSince: now };
    for (const [index, position] of added.entries())
      this.#candidates.set(position, { position, identity: identities[index] ?? '', state: 'NEW', ...times });
    const current = positions.flatMap((position) => this.#candidates.get(position) ?? []);
    this.#candidates = new Map(current.map((each) => [each.position, each]));

    const due = current.filter(({ dueAt }) => dueAt <= now);
    // An overdue node may have a new address or state.
    await this.#readRecords(
      due.filter(({ state, record }) => state === 'NEW' || state === 'OVERDUE' || isActivating(record)),
    );
    const probing = this.#probe(rollout, due);
    if (rollout.open.length === 0 && added.length > 0) await waitAtMost(clock, firstProbeWaitMs, probing);
  }

  /** Returns up to `limit` nodes that can begin now, and the remaining candidates. */
  take(limit: number): { readonly ready: SelectedNode[]; readonly others: SelectedNode[] } {
    const now = this.#site.clock.monotonic();
    const ready: SelectedNode[] = [];
    for (const candidate of this.#candidates.values()) {
      const { position, state, since } = candidate;
      if (ready.length >= limit || (state === 'NEW' && now - since < firstProbeMs)) break;
      if (state !== 'CONNECTED' || now < (this.#retries.get(position)?.at ?? now)) continue;
      ready.push(candidate);
      this.#candidates.delete(position);
      this.#lastTakenAt = now;
    }
    return { ready, others: [...this.#candidates.values()] };
  }

  /** Removes and returns up to `limit` nodes that are not worth waiting for. */
  takeAbsent({ waitMs }: Rollout, limit: number): (SelectedNode & { readonly message: string })[] {
    const isAbsent = ({ state, since, probedAt, missingSince }: Candidate) => {
      if (state === 'NEW' || state === 'CONNECTED') return false;
      if (state === 'OVERDUE' && probedAt - since >= overdueMs) return true;
      // While other nodes begin, this one may only be waiting for a place in discovery's pool.
      return probedAt - Math.max(missingSince, this.#lastTakenAt) >= waitMs;
    };
    const absent = [...this.#candidates.values()].filter(isAbsent).slice(0, limit);
    for (const { position } of absent) this.#candidates.delete(position);
    return absent.map(({ position, identity, state, record }) => {
      const cause =
        state === 'OVERDUE'
          ? 'does not answer'
          : `was not reachable within ${formatDuration(waitMs)} (--wait)`;
      const seenAt = new Date(record?.checkIn?.at ?? 0).toISOString().replace(/\.\d+/, '');
      return { position, identity, message: `the node ${cause}; it last checked in at ${seenAt}` };
    });
  }

  /** Lets a node whose request had no effect be taken again, unless it has used all the delays. */
  retry(position: number, { kind, retryDelaysMs }: Ending): boolean {
    const { kinds = [] } = this.#retries.get(position) ?? {};
    const delayMs = retryDelaysMs?.[kinds.filter((each) => each === kind).length];
    if (delayMs === undefined) return false;
    this.#retries.set(position, { kinds: [...kinds, kind], at: this.#site.clock.monotonic() + delayMs });
    return true;
  }

  /** Starts every node's wait again. Call it while the site itself keeps nodes from being reached. */
  reset(): void {
    this.#candidates.clear();
  }

  async #readRecords(candidates: readonly Candidate[]): Promise<void> {
    if (candidates.length === 0) return;
    const found = await this.#site.records(candidates.map(({ identity }) => identity));
    const records = new Map<string, NodeRecord>(found.map((record) => [record.identity, record]));
    for (const candidate of candidates) candidate.record = records.get(candidate.identity);
  }

  #probe({ operation }: Rollout, due: readonly Candidate[]): Promise<void> {
    const { presence, clock } = this.#site;
    const probed = new Map<NodeRecord, Candidate>();
    for (const candidate of due) {
      candidate.dueAt = Number.POSITIVE_INFINITY;
      if (candidate.record && canBeAbsent(operation, candidate.record))
        probed.set(candidate.record, candidate);
      else candidate.state = 'CONNECTED';
    }
    return presence.probe([...probed.keys()], (record, found) => {
      const [candidate, now] = [probed.get(record), clock.monotonic()];
      if (candidate === undefined) return;
      const state = found === 'OVERDUE' && isActivating(record) ? 'EXPECTED' : found;
      if (state !== candidate.state) candidate.since = now;
      if (state === 'CONNECTED') candidate.missingSince = now;
      candidate.state = state;
      candidate.probedAt = now;
      // Discovery holds a stream only while it is asked to.
      if (state !== 'CONNECTED' || isCallHome(record.address)) candidate.dueAt = now + probeIntervalMs;
    });
  }
}

/** An agent does not answer while its hooks run. */
function isActivating(record: NodeRecord | undefined): boolean {
  return record?.update?.state === 'SENT' || record?.renewal?.state === 'SENT';
}
