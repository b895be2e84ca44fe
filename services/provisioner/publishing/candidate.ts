// Predicts the effects of a revision that is not current: its plan, the nodes that it breaks and the rollouts that it outdates.

import type { Identity } from '../../../shared/model/identity.js';
import type { Bundle } from '../configuration/profiles/bundle.js';
import type { ProfileSet } from '../configuration/profiles/profile-set.js';
import type { NodeRecord } from '../model/node-record.js';
import type { Planner, PlanPage, PlanRequest } from '../updates/plan/planner.js';
import type { Verdict } from '../updates/plan/verdict.js';
import type { RolloutSite } from '../updates/rollouts/context.js';
import { checkProfiles } from '../updates/rollouts/planned.js';
import { type Rollout, untouchedCount, untouchedPositions } from '../updates/rollouts/rollout.js';

export interface CandidateSite {
  /** Plans with the current revision. */
  readonly planner: Pick<Planner, 'verdict'>;
  readonly profiles: { readonly current: ProfileSet };
  /** Returns a planner that uses another set, and that leaves time for other work if its templates are slow. */
  readonly plannerFor: (set: ProfileSet) => Planner;
  readonly rolloutSite: RolloutSite;
}

export interface BrokenNode {
  readonly identity: Identity;
  readonly reason: string;
}

export interface CandidatePage extends PlanPage {
  readonly broken: readonly BrokenNode[];
}

/** The IDs of running updates. */
export interface AffectedRollouts {
  /** They would meet a node with other content than they planned. */
  readonly outdated: string[];
  /** There was no time to check all their remaining nodes. */
  readonly unchecked: string[];
}

/** A page ends if its failing nodes take this long to compare with the current revision. */
const maxComparisonMs = 10_000;
const maxRolloutCheckMs = 20_000;
const positionsPerRead = 500;

export class Candidate {
  /** The revision's ID, which does not depend on secrets. */
  readonly id: string;
  readonly bundle: Bundle;
  readonly #set: ProfileSet;
  readonly #site: CandidateSite;
  readonly #planner: Planner;

  /** @param set with its secrets */
  constructor(id: string, bundle: Bundle, set: ProfileSet, site: CandidateSite) {
    this.id = id;
    this.bundle = bundle;
    this.#set = set;
    this.#site = site;
    this.#planner = site.plannerFor(set);
  }

  /** Plans all confirmed nodes, a page at a time. @throws like {@link Planner.page} */
  async page(request: Omit<PlanRequest, 'filter'>, signal: AbortSignal): Promise<CandidatePage> {
    const { rolloutSite } = this.#site;
    const page = await this.#planner.page({ ...request, filter: {} }, signal);
    const reasons = new Map(page.nodes.map((node) => [node.identity, breakageOf(node)]));
    const affected = [...reasons.keys()].filter((identity) => reasons.get(identity) !== undefined);
    const broken: BrokenNode[] = [];
    const endsAt = rolloutSite.clock.monotonic() + maxComparisonMs;
    const records = affected.length > 0 ? await rolloutSite.records(affected) : [];
    for (const [index, record] of records.entries()) {
      const { identity } = record;
      // The next page begins with this node.
      if (index > 0 && rolloutSite.clock.monotonic() >= endsAt) {
        const end = page.nodes.findIndex((node) => node.identity === identity);
        return { ...page, nodes: page.nodes.slice(0, end), isLast: false, broken };
      }
      const reason = await this.#revealFailure(reasons.get(identity), this.#set, record, signal);
      if (reason !== undefined && !(await this.#failsAlready(record, reason, request.allowRemoval, signal)))
        broken.push({ identity, reason });
    }
    return { ...page, broken };
  }

  /** @throws the store's error */
  async affectedRollouts(): Promise<AffectedRollouts> {
    const { store, clock } = this.#site.rolloutSite;
    const endsAt = clock.monotonic() + maxRolloutCheckMs;
    const affected: AffectedRollouts = { outdated: [], unchecked: [] };
    for (const rollout of await store.list()) {
      if (rollout.operation !== 'UPDATE' || rollout.state !== 'RUNNING') continue;
      const result = await this.#check(rollout, endsAt);
      if (result !== 'unaffected') affected[result].push(rollout.id);
    }
    return affected;
  }

  /** Returns true if the current revision gives the node the same reason. */
  async #failsAlready(
    record: NodeRecord,
    reason: string,
    allowRemoval: boolean | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { planner, profiles } = this.#site;
    const current = breakageOf(await planner.verdict(record, allowRemoval, signal));
    if (current === reason) return true;
    return (await this.#revealFailure(current, profiles.current, record, signal)) === reason;
  }

  /** A template stops at a missing secret, so masks are needed to see whether it would fail with the secret too. */
  async #revealFailure(
    reason: string | undefined,
    set: ProfileSet,
    record: NodeRecord,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (reason !== 'SECRET_MISSING') return reason;
    const masked = await this.#site.plannerFor({ ...set, secrets: new Map() }).verdict(record, true, signal);
    return masked.reason === 'PROFILE_FAILED' ? masked.reason : reason;
  }

  async #check(rollout: Rollout, endsAt: number): Promise<keyof AffectedRollouts | 'unaffected'> {
    const site = { ...this.#site.rolloutSite, planner: this.#planner, revision: () => this.#set.revision };
    for (let offset = 0; offset < untouchedCount(rollout); offset += positionsPerRead) {
      const positions = untouchedPositions(rollout, offset, positionsPerRead);
      const identities = await site.store.identities(rollout.id, positions);
      const fingerprints = await site.store.fingerprints(rollout, positions);
      for (const record of await site.records(identities)) {
        if (site.clock.monotonic() >= endsAt) return 'unchecked';
        const fingerprint = fingerprints[identities.indexOf(record.identity)];
        if ((await checkProfiles(site, rollout, fingerprint, record)) === 'EDITED') return 'outdated';
      }
    }
    return 'unaffected';
  }
}

/** Returns why a configured node could not be updated with these profiles, or undefined if nothing shows that. */
function breakageOf({
  result,
  reason,
  profile,
  previousProfile,
  hiddenFailure,
}: Verdict): string | undefined {
  if (previousProfile && !profile) return 'PROFILE_LOST';
  return result === 'FAILED' || result === 'REFUSED' || result === 'DEFERRED' ? reason : hiddenFailure;
}
