// Calls in a rollout's next nodes before their turn, and finds out which of them are ready and which are absent.
//
// A candidate is NEW until its first probe, and then has the presence that the probes find. It is BOOTING while the
// rollout waits for its first configuration. For example, a node without a stream is asked to keep one at its next
// check-in, and is ready once it has. A node that stays missing is set aside as absent, so that it does not hold up the
// others.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import type { NodePresence } from '../../cycle/node-client/presence.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { RolloutSite } from './context.ts';
import type { Ending } from './endings.ts';
import { lookaheadSize, minLookahead } from './lookahead-size.ts';
import { awaitsFirstConfiguration } from './new-machines.ts';
import { canBeAbsent } from './operations.ts';
import type { UpcomingNode } from './other-updates.ts';
import { whyLeftAlone } from './restored-nodes.ts';
import { type Rollout, untouchedPositions } from './rollout.ts';
import { profileOf, type Slots } from './slots.ts';
import type { PlacedNode, SelectedNode } from './transitions.ts';

/** Times are monotonic. */
interface Candidate extends SelectedNode {
  record?: NodeRecord | undefined;
  readonly plannedProfile: string | undefined;
  profile: string;
  /** BOOTING means that the rollout waits for the node's first configuration. */
  state: 'NEW' | 'BOOTING' | NodePresence;
  /** When the node entered this state, and when a probe last confirmed it. */
  since: number;
  probedAt: number;
  /** Infinite during a probe, and if none is needed. */
  dueAt: number;
  /** When the node was added, or was last connected. */
  missingSince: number;
  /** True if the node has checked in without getting a stream. */
  isWaiting: boolean;
  isDialled: boolean;
}

const probeIntervalMs = 1_000;
/** Every discovery instance answers every probe, so a larger lookahead probes each node less often. */
const probesPerInterval = 1_000;
const maxProbesAtOnce = 2_000;
const othersTtlMs = 30_000;
/** A node keeps its turn for this long while its first probe runs. */
const firstProbeMs = 3_000;
const firstProbeWaitMs = 250;
/** Covers the restart of an agent. */
const overdueMs = 10_000;

export class Lookahead {
  readonly #site: RolloutSite;
  /** In ascending order of position. */
  #candidates: Candidate[] = [];
  readonly #retries = new Map<number, { readonly kinds: readonly Ending['kind'][]; readonly at: number }>();
  /** When a node last began, or was found to be waiting for a stream. */
  #activeAt = Number.NEGATIVE_INFINITY;
  #others: readonly Rollout[] = [];
  #othersReadAt = Number.NEGATIVE_INFINITY;

  constructor(site: RolloutSite) {
    this.#site = site;
  }

  /** The rollout's next nodes, as of the last refresh. */
  get upcoming(): readonly UpcomingNode[] {
    return this.#candidates;
  }

  /** Follows the rollout's untouched nodes, and starts the probes that are due. @throws the store's error */
  async refresh(rollout: Rollout): Promise<void> {
    const { clock } = this.#site;
    const added = await this.#follow(rollout);
    const now = clock.monotonic();
    const due = this.#candidates
      .filter(({ dueAt }) => dueAt <= now)
      .sort((a, b) => a.dueAt - b.dueAt)
      .slice(0, maxProbesAtOnce);
    await this.#readRecords(due.filter(needsRecord));
    const probing = this.#probe(rollout, await this.#needingProbe(rollout, due));
    if (rollout.open.length === 0 && added > 0) await waitAtMost(clock, firstProbeWaitMs, probing);
  }

  /** Returns the nodes that can begin now and have got a slot, and the next candidates. */
  take(slots: Slots): { readonly ready: PlacedNode[]; readonly others: PlacedNode[] } {
    const now = this.#site.clock.monotonic();
    const ready: Candidate[] = [];
    for (const candidate of this.#candidates) {
      const { position, state, since } = candidate;
      if (slots.isFull || (state === 'NEW' && now - since < firstProbeMs)) break;
      if (state !== 'CONNECTED' || now < (this.#retries.get(position)?.at ?? now)) continue;
      if (!slots.take(candidate)) continue;
      ready.push(candidate);
      this.#activeAt = now;
    }
    this.#remove(ready);
    return { ready, others: this.#candidates.slice(0, minLookahead) };
  }

  /** Removes and returns up to `limit` nodes that are not worth waiting for. */
  takeAbsent({ waitMs }: Rollout, limit: number): (SelectedNode & { readonly message: string })[] {
    const isAbsent = ({ state, since, probedAt, missingSince }: Candidate) => {
      if (state === 'NEW' || state === 'CONNECTED') return false;
      if (state === 'OVERDUE' && probedAt - since >= overdueMs) return true;
      // While the rollout has other work, waiting for this node's check-in costs nothing.
      return probedAt - Math.max(missingSince, this.#activeAt) >= waitMs;
    };
    const absent = this.#candidates.filter(isAbsent).slice(0, limit);
    this.#remove(absent);
    return absent.map(({ position, identity, state, record }) => {
      if (state === 'BOOTING') {
        const message = `the node is still in its first configuration after ${formatDuration(waitMs)} (--wait)`;
        return { position, identity, message };
      }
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
    this.#candidates = [];
  }

  /** Makes the first untouched nodes the candidates, and returns how many are new. */
  async #follow(rollout: Rollout): Promise<number> {
    const { store, clock } = this.#site;
    const positions = untouchedPositions(rollout, 0, await this.#size(rollout));
    const known = this.#candidates;
    const kept: Candidate[] = [];
    const added: number[] = [];
    let cursor = 0;
    for (const position of positions) {
      while ((known[cursor]?.position ?? position) < position) cursor += 1;
      const candidate = known[cursor];
      if (candidate?.position === position) kept.push(candidate);
      else added.push(position);
    }
    const identities = await store.identities(rollout.id, added);
    const profiles = await store.profiles(rollout, added);
    const now = clock.monotonic();
    const fresh = added.map((position, index) =>
      newCandidate(position, identities[index] ?? '', profiles[index], now),
    );
    this.#candidates = kept.concat(fresh);
    const hasReturned = added.some((position) => position < (kept.at(-1)?.position ?? 0));
    if (hasReturned) this.#candidates.sort((a, b) => a.position - b.position);
    return added.length;
  }

  /** The lookahead grows in steps, and shrinks only as its nodes leave, because they have already been called in. */
  async #size({ id, nodes }: Rollout): Promise<number> {
    if (nodes <= minLookahead) return nodes;
    const { store, presence, clock } = this.#site;
    if (clock.monotonic() - this.#othersReadAt >= othersTtlMs) {
      this.#others = (await store.list()).filter((other) => other.id !== id);
      this.#othersReadAt = clock.monotonic();
    }
    const { length } = this.#candidates;
    const dialled = this.#candidates.filter((each) => each.isDialled).length;
    // Dialled nodes gain nothing from an earlier probe.
    const target = Math.min(lookaheadSize(presence.room, this.#others), length + minLookahead - dialled);
    return Math.max(target, length);
  }

  /** @param taken in the order of the candidates */
  #remove(taken: readonly Candidate[]): void {
    let index = 0;
    for (const candidate of taken) {
      index = this.#candidates.indexOf(candidate, index);
      this.#candidates.splice(index, 1);
    }
  }

  async #readRecords(candidates: readonly Candidate[]): Promise<void> {
    if (candidates.length === 0) return;
    const found = await this.#site.records(candidates.map(({ identity }) => identity));
    const records = new Map<string, NodeRecord>(found.map((record) => [record.identity, record]));
    for (const candidate of candidates) {
      candidate.record = records.get(candidate.identity);
      candidate.profile = profileOf(candidate.plannedProfile, candidate.record);
      candidate.isDialled = candidate.record !== undefined && !isCallHome(candidate.record.address);
    }
  }

  /** Makes the nodes that will get no request ready at once, and returns the others. */
  async #needingProbe(rollout: Rollout, due: readonly Candidate[]): Promise<Candidate[]> {
    const others: Candidate[] = [];
    for (const candidate of due) {
      if (await whyLeftAlone(this.#site, rollout, candidate.record)) {
        candidate.state = 'CONNECTED';
        candidate.dueAt = Number.POSITIVE_INFINITY;
      } else others.push(candidate);
    }
    return others;
  }

  #probe(rollout: Rollout, due: readonly Candidate[]): Promise<void> {
    const { presence, clock } = this.#site;
    const intervalMs = probeIntervalMs * Math.max(this.#candidates.length / probesPerInterval, 1);
    const probed = new Map<NodeRecord, Candidate>();
    for (const candidate of due) {
      if (awaitsFirstConfiguration(rollout, candidate.record, clock.now())) {
        candidate.state = 'BOOTING';
        candidate.probedAt = clock.monotonic();
        candidate.dueAt = candidate.probedAt + intervalMs;
        continue;
      }
      if (candidate.state === 'BOOTING') {
        candidate.state = 'EXPECTED';
        candidate.missingSince = clock.monotonic();
      }
      candidate.dueAt = Number.POSITIVE_INFINITY;
      if (candidate.record && canBeAbsent(rollout.operation, candidate.record))
        probed.set(candidate.record, candidate);
      else candidate.state = 'CONNECTED';
    }
    return presence.probe([...probed.keys()], (record, found) => {
      const [candidate, now] = [probed.get(record), clock.monotonic()];
      if (candidate === undefined) return;
      const state = found === 'OVERDUE' && isActivating(record) ? 'EXPECTED' : found;
      if (state !== candidate.state) candidate.since = now;
      if (state === 'CONNECTED') candidate.missingSince = now;
      if (state !== 'EXPECTED') candidate.isWaiting = state === 'WAITING';
      // The node may be cut off together with a silent instance, so the rollout's wait then applies.
      if (state === 'WAITING' || (candidate.isWaiting && presence.haveAllAnswered)) this.#activeAt = now;
      candidate.state = state;
      candidate.probedAt = now;
      // Discovery holds a stream only while it is asked to.
      if (state !== 'CONNECTED' || !candidate.isDialled) candidate.dueAt = now + intervalMs;
    });
  }
}

/** Its probe comes before those of the other candidates. */
function newCandidate(
  position: number,
  identity: string,
  plannedProfile: string | undefined,
  now: number,
): Candidate {
  return {
    position,
    identity,
    record: undefined,
    plannedProfile,
    profile: plannedProfile ?? '',
    state: 'NEW',
    since: now,
    probedAt: now,
    dueAt: 0,
    missingSince: now,
    isWaiting: false,
    isDialled: false,
  };
}

/** An overdue node may have a new address or state. */
function needsRecord({ state, record }: Candidate): boolean {
  return state === 'NEW' || state === 'BOOTING' || state === 'OVERDUE' || isActivating(record);
}

/** An agent does not answer while its hooks run. */
function isActivating(record: NodeRecord | undefined): boolean {
  return record?.update?.state === 'SENT' || record?.renewal?.state === 'SENT';
}
