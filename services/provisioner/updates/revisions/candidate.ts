// Predicts the effects of a revision that is not current: its plan, the nodes that it breaks and the rollouts that it outdates.

import type { Bundle } from '../../content/profiles/bundle.ts';
import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import { isUpToDate, type NodeRecord } from '../../model/node-record.ts';
import { changedPaths } from '../../model/update-changes.ts';
import type { PlanEvaluation } from '../plan/evaluator.ts';
import type { PlannedCandidate, Planner } from '../plan/planner.ts';
import type { Verdict } from '../plan/verdict.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import { type AffectedRollouts, affectedRollouts } from './affected-rollouts.ts';

export interface CandidateSite {
  /** Plans with the current revision. */
  readonly planner: Pick<Planner, 'evaluate' | 'isFrozen'>;
  readonly profiles: { readonly current: ProfileSet };
  /** Returns a planner that uses another set, and that leaves time for other work if its templates are slow. */
  readonly plannerFor: (set: ProfileSet, candidate?: PlannedCandidate) => Planner;
  readonly rolloutSite: RolloutSite;
}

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

  get data(): ProfileSet['data'] {
    return this.#set.data;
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

  /** @throws the store's error; the signal's reason if it is aborted */
  async overlap(
    record: NodeRecord,
    verdict: Verdict,
    evaluation: PlanEvaluation,
  ): Promise<Pick<Verdict, 'earlierPaths' | 'hasNewContent'>> {
    if (verdict.result !== 'CHANGED') return {};
    if (isUpToDate(record.assessment)) return { hasNewContent: true };
    const current = await this.#site.planner.evaluate(record, evaluation);
    const pending = new Set(changedPaths(current));
    return {
      earlierPaths: changedPaths(verdict).filter((path) => pending.has(path)),
      hasNewContent: current.fingerprint?.digest !== verdict.fingerprint?.digest,
    };
  }

  /** @throws the store's error; the signal's reason if it is aborted */
  async endsFreeze(record: NodeRecord, verdict: Verdict, evaluation: PlanEvaluation): Promise<boolean> {
    return !verdict.isFrozen && (await this.#site.planner.isFrozen(record, evaluation));
  }

  /** @throws the store's error */
  affectedRollouts(): Promise<AffectedRollouts> {
    const { evaluator } = this.planner;
    return affectedRollouts({ ...this.#site.rolloutSite, evaluator, revision: () => this.#set.revision });
  }

  /** Returns true if the current revision gives the node the same reason. */
  async #failsAlready(record: NodeRecord, reason: string, evaluation: PlanEvaluation): Promise<boolean> {
    const { planner, profiles } = this.#site;
    const current = breakageOf(await planner.evaluate(record, evaluation));
    if (current === reason) return true;
    return (await this.#revealFailure(current, profiles.current, record, evaluation)) === reason;
  }

  /**
   * Returns the failure that a missing secret hides. Rendering stops at the first missing secret, so this renders again
   * with a placeholder for every secret. For example, a node already lacks `secrets.db`, and the candidate misspells a
   * variable further down. The node has SECRET_MISSING with both revisions, but only the candidate fails with placeholders.
   */
  async #revealFailure(
    reason: string | undefined,
    set: ProfileSet,
    record: NodeRecord,
    evaluation: PlanEvaluation,
  ): Promise<string | undefined> {
    if (reason !== 'SECRET_MISSING') return reason;
    const planner = this.#site.plannerFor({ ...set, secrets: new Map() });
    const masked = await planner.evaluate(record, { ...evaluation, allowRemoval: true });
    return masked.reason === 'PROFILE_FAILED' ? masked.reason : reason;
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
  // Such a node accepts no change, so it must not keep one from the other nodes.
  if (reason === 'AGENT_TOO_OLD') return undefined;
  return result === 'FAILED' || result === 'REFUSED' || result === 'DEFERRED' ? reason : hiddenFailure;
}
