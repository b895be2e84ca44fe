// Predicts the effects of a revision that is not current: its plan, the nodes that it breaks and the rollouts that it outdates.

import type { Bundle } from '../../configuration/profiles/bundle.js';
import type { ProfileSet } from '../../configuration/profiles/profile-set.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { PlanEvaluation } from '../../updates/plan/evaluator.js';
import type { PlannedCandidate, Planner } from '../../updates/plan/planner.js';
import type { Verdict } from '../../updates/plan/verdict.js';
import type { RolloutSite } from '../rollouts/context.js';
import { checkProfiles } from '../rollouts/planned.js';
import { type Rollout, untouchedCount, untouchedPositions } from '../rollouts/rollout.js';

export interface CandidateSite {
  /** Plans with the current revision. */
  readonly planner: Pick<Planner, 'evaluator'>;
  readonly profiles: { readonly current: ProfileSet };
  /** Returns a planner that uses another set, and that leaves time for other work if its templates are slow. */
  readonly plannerFor: (set: ProfileSet, candidate?: PlannedCandidate) => Planner;
  readonly rolloutSite: RolloutSite;
}

/** The IDs of running updates. */
export interface AffectedRollouts {
  /** They would meet a node with other content than they planned. */
  readonly outdated: string[];
  /** There was no time to check all their remaining nodes. */
  readonly unchecked: string[];
}

const maxRolloutCheckMs = 20_000;
const positionsPerRead = 500;

export class Candidate implements PlannedCandidate {
  /** The revision's ID, which does not depend on secrets. */
  readonly id: string;
  readonly bundle: Bundle;
  readonly planner: Planner;
  readonly #set: ProfileSet;
  readonly #site: CandidateSite;

  /** @param set with its secrets */
  constructor(id: string, bundle: Bundle, set: ProfileSet, site: CandidateSite) {
    this.id = id;
    this.bundle = bundle;
    this.#set = set;
    this.#site = site;
    this.planner = site.plannerFor(set, this);
  }

  /** @throws the store's error; the signal's reason if it is aborted */
  async whyBroken(
    record: NodeRecord,
    verdict: Verdict,
    evaluation: PlanEvaluation,
  ): Promise<string | undefined> {
    const reason = await this.#revealFailure(breakageOf(verdict), this.#set, record, evaluation);
    if (reason === undefined) return undefined;
    return (await this.#failsAlready(record, reason, evaluation)) ? undefined : reason;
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
  async #failsAlready(record: NodeRecord, reason: string, evaluation: PlanEvaluation): Promise<boolean> {
    const { planner, profiles } = this.#site;
    const current = breakageOf(await planner.evaluator.verdict(record, evaluation));
    if (current === reason) return true;
    return (await this.#revealFailure(current, profiles.current, record, evaluation)) === reason;
  }

  /** A template stops at a missing secret, so masks are needed to see whether it would fail with the secret too. */
  async #revealFailure(
    reason: string | undefined,
    set: ProfileSet,
    record: NodeRecord,
    evaluation: PlanEvaluation,
  ): Promise<string | undefined> {
    if (reason !== 'SECRET_MISSING') return reason;
    const { evaluator } = this.#site.plannerFor({ ...set, secrets: new Map() });
    const masked = await evaluator.verdict(record, { ...evaluation, allowRemoval: true });
    return masked.reason === 'PROFILE_FAILED' ? masked.reason : reason;
  }

  async #check(rollout: Rollout, endsAt: number): Promise<keyof AffectedRollouts | 'unaffected'> {
    const site: RolloutSite = {
      ...this.#site.rolloutSite,
      evaluator: this.planner.evaluator,
      revision: () => this.#set.revision,
    };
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
