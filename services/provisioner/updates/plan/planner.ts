// Computes the pages of a plan, and this member's share of another member's page.

import { setImmediate } from 'node:timers/promises';
import { type Clock, raceAbort } from '../../../../shared/async/clock.ts';
import {
  maxReloadWaitMs,
  type ProfileSource,
  type ProfilesStatus,
} from '../../content/profiles/profile-source.ts';
import type { NodeKeysMode } from '../../model/binding.ts';
import type { NodeRecord, RecordOf } from '../../model/node-record.ts';
import type { NodeSelection } from '../../model/node-selection.ts';
import type { SiteWatch } from '../../monitoring/diagnosis/site-watch.ts';
import type { Completeness, NodeSelector } from '../../monitoring/selection/selector.ts';
import type { Basis, BasisSource } from './basis.ts';
import { changeEntryOf } from './change-entry.ts';
import { Evaluator, type EvaluatorOptions, type PlanEvaluation } from './evaluator.ts';
import { type FirstConfigurationOptions, planFirstConfiguration } from './first-configuration.ts';
import {
  maxPageBytes,
  type PlanFlags,
  type PlanPeers,
  planByOwner,
  type Share,
  type ShareRequest,
  sizeOf,
} from './shares.ts';
import { type NodePlan, nodePlanOf, storedVerdict, unknown, type Verdict } from './verdict.ts';

/** A revision that is not in use. */
export interface PlannedCandidate {
  readonly id: string;
  /** Returns why the node could no longer be updated, if the revision in use does not have the same effect. */
  whyBroken(record: NodeRecord, verdict: Verdict, evaluation: PlanEvaluation): Promise<string | undefined>;
  /** Compares the verdict with what the revision in use has yet to deliver. */
  overlap(
    record: NodeRecord,
    verdict: Verdict,
    evaluation: PlanEvaluation,
  ): Promise<Pick<Verdict, 'earlierPaths' | 'hasNewContent'>>;
  /** Returns true if the revision in use freezes the node, and the verdict does not. */
  endsFreeze(record: NodeRecord, verdict: Verdict, evaluation: PlanEvaluation): Promise<boolean>;
}

interface PlannedProfiles extends Pick<ProfileSource, 'awaitReload'> {
  readonly status: Pick<ProfilesStatus, 'revision' | 'loadedAt' | 'problem' | 'publication'>;
}

/** The settings and dependencies of a {@link Planner}. */
export interface PlannerOptions extends EvaluatorOptions, Pick<FirstConfigurationOptions, 'lastInput'> {
  readonly config: EvaluatorOptions['config'] & { readonly node_keys: NodeKeysMode };
  readonly nodes: Pick<NodeSelector, 'list' | 'count'>;
  readonly site: Pick<SiteWatch, 'current'>;
  readonly profiles?: PlannedProfiles | undefined;
  readonly basis?: Pick<BasisSource, 'current'>;
  readonly candidate?: PlannedCandidate | undefined;
  readonly peers?: PlanPeers | undefined;
  readonly recordOf?: RecordOf;
  /** Returns the event log's ID while the store is restored and not yet opened. @throws the store's error */
  readonly restoredLogId?: () => Promise<string | undefined>;
  readonly clock: Clock;
}

/** A request for one page of a plan. */
export interface PlanRequest extends PlanFlags {
  readonly filter: NodeSelection;
  /** The page starts after this identity. */
  readonly after: string;
  readonly limit: number;
  /** The time until the caller's deadline. */
  readonly timeoutMs: number;
}

/** The plans of consecutive nodes, with the state of the site's profiles. */
export interface PlanPage extends Share, Completeness {
  readonly isLast: boolean;
  /** The number of nodes in the plan. Set on the first of several pages. */
  readonly total?: number | undefined;
  readonly profilesProblem: string;
  /** Set if the site publishes its profiles, and has no revision in use. */
  readonly whyNoRevision?: string | undefined;
  readonly updatesEnabled: boolean;
}

/** A share ends with the node that exceeds this. */
const maxShareMs = 2_000;

/** The time limits for a page's work, as fractions of the request's timeout. */
const timeoutFractions = {
  /** The wait for edited profiles to load. */
  reload: 0.4,
  /** A share starts no further node after this. */
  share: 0.2,
  /** The node in progress is aborted after this, so that the reply arrives before the caller's deadline. */
  page: 0.8,
} as const;

/** Predicts what an update would do to each confirmed node of a selection, and what a change would do to every node. */
export class Planner {
  /** Evaluates single nodes with this planner's profiles. */
  readonly evaluator: Evaluator;
  readonly #options: PlannerOptions;

  constructor(options: PlannerOptions) {
    this.#options = options;
    this.evaluator = new Evaluator(options);
  }

  /**
   * Returns a page whose nodes all used one revision. Only the last page can be empty.
   *
   * @throws SelectionError; the store's error; the signal's reason if it is aborted
   */
  async page({ filter, after, limit, ...options }: PlanRequest, signal: AbortSignal): Promise<PlanPage> {
    const { config, nodes, profiles, peers, candidate, clock } = this.#options;
    const request = { ...options, candidate: candidate?.id, isFirstPage: after === '' };
    const pageTimeout = new AbortController();
    const timer = clock.setTimer(request.timeoutMs * timeoutFractions.page, () => pageTimeout.abort());
    try {
      if (request.isFirstPage) await this.#reload(request.timeoutMs);
      const selection = request.change ? filter : onlyConfirmed(filter);
      const completeness: Completeness = {};
      // The extra record shows whether another page follows.
      const found = await nodes.list(selection, after, limit + 1, completeness);
      const share = await planByOwner(found.slice(0, limit), {
        peers,
        request,
        revision: this.#revision,
        planHere: (records) => this.#planShare(records, request, signal, pageTimeout.signal),
        signal,
      });
      const isLast = share.nodes.length === found.length;
      const needsTotal = request.isFirstPage && !isLast;
      const total = needsTotal ? await this.#count(selection, pageTimeout.signal) : undefined;
      return {
        ...share,
        ...completeness,
        isLast,
        total,
        profilesProblem: profiles?.status.problem ?? '',
        whyNoRevision: profiles?.status.publication?.whyNone || undefined,
        updatesEnabled: config.node_keys !== 'off',
      };
    } finally {
      timer.cancel();
    }
  }

  /**
   * Plans the requested nodes, up to the first one that this member does not own or that the plan no longer covers.
   *
   * @throws the store's error; the signal's reason if it is aborted
   */
  async ownShare(request: ShareRequest, signal: AbortSignal): Promise<Share> {
    if (request.isFirstPage) await this.#reload(request.timeoutMs);
    const records: NodeRecord[] = [];
    for (const identity of request.identities) {
      const record = this.#options.recordOf?.(identity);
      if (record === undefined || (record.state !== 'CONFIRMED' && !request.change)) break;
      records.push(record);
    }
    return await this.#planShare(records, request, signal);
  }

  /**
   * Compares what a machine that is not confirmed would receive with what its last run delivered.
   *
   * @throws the store's error
   */
  firstConfiguration(record: NodeRecord): Promise<Verdict> {
    return planFirstConfiguration(this.#options, record, new AbortController().signal);
  }

  /** Evaluates a node in any state. @throws the store's error; the signal's reason if it is aborted */
  evaluate(record: NodeRecord, evaluation: PlanEvaluation): Promise<Verdict> {
    if (record.state === 'CONFIRMED') return this.evaluator.verdict(record, evaluation);
    return planFirstConfiguration(this.#options, record, evaluation.signal);
  }

  /** Returns true if the node's profile defers it. The stored assessment can predate this planner's revision. */
  async isFrozen(record: NodeRecord, evaluation: PlanEvaluation): Promise<boolean> {
    const basis = await this.#options.basis?.current();
    const known = basis?.supports(record) ? record.assessment : await this.evaluate(record, evaluation);
    return known?.isFrozen === true;
  }

  get #revision(): string {
    return this.#options.profiles?.status.revision ?? '';
  }

  /** A plan often follows an edit within a second, and must show its effect. */
  async #reload(timeoutMs: number): Promise<void> {
    const { profiles, trust } = this.#options;
    const waitMs = Math.min(maxReloadWaitMs, timeoutMs * timeoutFractions.reload);
    await Promise.all([profiles?.awaitReload(waitMs), trust.enrolment.issuer?.reload()]);
  }

  /** The total is only for a display of progress, so it never fails a page. */
  async #count(selection: NodeSelection, pageTimeout: AbortSignal): Promise<number | undefined> {
    const counts = await raceAbort(this.#options.nodes.count(selection), pageTimeout).catch(() => undefined);
    return counts?.reduce((sum, { count }) => sum + count, 0);
  }

  /**
   * Plans the records in order, until the share reaches its time or size limit, or the revision changes.
   *
   * @param pageTimeout gives the node in progress the reason PLAN_TIMEOUT, and ends the share
   */
  async #planShare(
    records: readonly NodeRecord[],
    { timeoutMs, allowRemoval, force, reuseAssessments, change }: Omit<ShareRequest, 'identities'>,
    signal: AbortSignal,
    pageTimeout: AbortSignal = new AbortController().signal,
  ): Promise<Share> {
    const { config, trust, site, profiles, candidate, siteHelper, clock } = this.#options;
    const authorities = (await trust.enrolment.issuer?.authorities()) ?? {};
    const diagnose = await site.current();
    const updatesEnabled = config.node_keys !== 'off';
    const evaluation: PlanEvaluation = {
      authorities,
      allowRemoval,
      skipsHelper: change !== undefined,
      signal: AbortSignal.any([signal, pageTimeout]),
    };
    const mayReuseAssessments = reuseAssessments && !force;
    const basis = mayReuseAssessments ? await this.#options.basis?.current() : undefined;
    const restoredLogId = change && (await this.#options.restoredLogId?.());
    const context = {
      diagnose,
      authorities,
      force,
      updatesEnabled,
      restoredLogId,
      detail: change,
      isCandidate: candidate !== undefined,
      hasHelper: siteHelper !== undefined,
    };
    const planOf = change ? changeEntryOf : nodePlanOf;
    const endsAt = clock.monotonic() + Math.min(maxShareMs, timeoutMs * timeoutFractions.share);

    const nodes: NodePlan[] = [];
    let revision = this.#revision;
    let bytes = 0;
    for (const record of records) {
      const verdict = await this.#verdict(record, evaluation, basis).catch((error: unknown) => {
        if (!pageTimeout.aborted) throw error;
        return unknown('PLAN_TIMEOUT');
      });
      const wouldMixRevisions = nodes.length > 0 && this.#revision !== revision;
      if (wouldMixRevisions) break;
      revision = this.#revision;

      const loadedAt = profiles?.status.loadedAt ?? 0;
      const plan = planOf(record, verdict, { ...context, revision, loadedAt, now: clock.now() });
      nodes.push(plan);
      bytes += sizeOf(plan);
      if (pageTimeout.aborted) break;
      if (bytes > maxPageBytes) break;
      if (clock.monotonic() >= endsAt) break;
    }
    return { nodes, revision };
  }

  /** Reuses the node's stored assessment if `basis` shows that it is still valid, or else evaluates the node. */
  async #verdict(record: NodeRecord, evaluation: PlanEvaluation, basis: Basis | undefined): Promise<Verdict> {
    const { candidate, clock } = this.#options;
    // A stored verdict needs no I/O, so nothing else would yield to the event loop.
    await setImmediate();
    const isBasisCurrent = basis?.site.set?.revision === this.#revision;
    if (isBasisCurrent && basis.supports(record)) {
      const stored = storedVerdict(record, clock.now());
      if (stored !== undefined)
        return (await candidate?.endsFreeze(record, stored, evaluation))
          ? { ...stored, unfrozen: true }
          : stored;
    }
    const verdict = await this.evaluate(record, evaluation);
    const isDelivering = record.state === 'RUNNING' && verdict.previousProfile !== undefined;
    const isConfigured =
      record.state === 'CONFIRMED' || record.state === 'AWAITING_CONFIRMATION' || isDelivering;
    if (candidate === undefined || !isConfigured) return verdict;
    const brokenBy = await candidate.whyBroken(record, verdict, evaluation);
    const overlap = await candidate.overlap(record, verdict, evaluation);
    const unfrozen = await candidate.endsFreeze(record, verdict, evaluation);
    return { ...verdict, brokenBy, ...overlap, unfrozen };
  }
}

/** Narrows a selection to its confirmed nodes. The result selects nothing if it asks only for other states. */
function onlyConfirmed(selection: NodeSelection): NodeSelection {
  const requestedStates = selection.states ?? ['CONFIRMED'];
  return { ...selection, states: requestedStates.filter((state) => state === 'CONFIRMED') };
}
