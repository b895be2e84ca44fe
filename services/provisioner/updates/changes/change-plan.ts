// Plans a change page by page: for its review, for its guard, and to select its nodes.

import type { LeftOutReason } from '../../../../shared/model/plan-selection.ts';
import type { Planner, PlanPage } from '../plan/planner.ts';
import type { NodePlan } from '../plan/verdict.ts';
import { addLeftOut, type ChangeOptions, type LeftOut, noneLeftOut } from './change.ts';
import type { Scope } from './scope.ts';

export interface ChangePlan extends Pick<ChangeOptions, 'force' | 'allowRemoval'> {
  readonly planner: Pick<Planner, 'page'>;
  readonly scope: Pick<Scope, 'among'>;
  /** Also diagnoses the nodes that the change leaves as they are. */
  readonly isFull?: boolean;
  /** The time for each page. */
  readonly timeoutMs?: number;
}

export interface ChangePage extends PlanPage {
  /** The nodes in scope that need an update, including the machines in their first configuration. */
  readonly selected: readonly NodePlan[];
  /** The nodes that need an update, but are not in scope. */
  readonly outOfScope: readonly string[];
  /** The nodes in scope that have a finding. */
  readonly withFindings: readonly string[];
  readonly leftOut: LeftOut;
  /** The number of nodes in scope. */
  readonly matching: number;
}

const pageSize = 1_000;
const defaultTimeoutMs = 120_000;

const counters: Readonly<Record<LeftOutReason, readonly (keyof LeftOut)[]>> = {
  UNCHANGED: ['unchanged'],
  NOT_CHANGED: ['unchanged'],
  MODIFIED: ['unchanged', 'modified'],
  REFUSED: ['refused'],
  PROFILE_LOST: ['profileLost'],
  SECRET_MISSING: ['secretMissing'],
  FROZEN: ['frozen'],
  HELPER: ['helper'],
};

/** @throws SelectionError; the store's error; the signal's reason if it is aborted */
export async function planPage(plan: ChangePlan, after: string, signal: AbortSignal): Promise<ChangePage> {
  const { planner, scope, force, allowRemoval, isFull, timeoutMs = defaultTimeoutMs } = plan;
  const flags = { force, allowRemoval, reuseAssessments: true, change: isFull ? 'FULL' : 'BRIEF' } as const;
  const page = await planner.page({ ...flags, filter: {}, after, limit: pageSize, timeoutMs }, signal);
  const active = page.nodes.filter(({ stage }) => stage !== 'RETIRED');
  const placements = await scope.among(active);
  const selected: NodePlan[] = [];
  const outOfScope: string[] = [];
  const leftOut = noneLeftOut();
  for (const node of active) {
    const { identity, stage, leftOutReason } = node;
    const isConfirmed = stage === undefined || stage === 'CURRENT' || stage === 'HELPER';
    if (!placements.has(identity)) {
      if (leftOutReason === undefined) outOfScope.push(identity);
    } else if (leftOutReason === undefined) {
      if (!page.updatesEnabled) continue;
      if (placements.get(identity) === 'IN_SCOPE') selected.push(node);
      else addLeftOut(leftOut, { unreviewed: 1 });
    } else
      for (const counter of isConfirmed ? counters[leftOutReason] : (['unconfirmed'] as const))
        addLeftOut(leftOut, { [counter]: 1 });
  }
  const withFindings = active
    .filter(({ identity, findings }) => findings.length > 0 && placements.has(identity))
    .map(({ identity }) => identity);
  return { ...page, selected, outOfScope, withFindings, leftOut, matching: placements.size };
}

/** Yields every page. @throws as {@link planPage} does */
export async function* planPages(plan: ChangePlan, signal: AbortSignal): AsyncGenerator<ChangePage> {
  for (let after = ''; ;) {
    const page = await planPage(plan, after, signal);
    yield page;
    if (page.isLast) return;
    after = page.nodes.at(-1)?.identity ?? after;
  }
}
