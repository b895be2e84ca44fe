// Collects what an admin reviews before a change, and warns about its risks.

import { Contexts } from '../../../client/contexts.ts';
import { addressVariable } from '../../../client/settings.ts';
import { columnName, columnProblem } from '../../../services/provisioner/offline/profiles.ts';
import type { ChangeOptions } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { quote } from '../../../shared/text.ts';
import { UsageError } from '../../command-error.ts';
import { checkFilter } from '../../connection/names.ts';
import { warnAboutObstacle } from '../../connection/obstacle.ts';
import { failedElsewhere, planApiOf } from '../../connection/plan.ts';
import { filterOf, hasFilter } from '../../options/node-filter.ts';
import { withNodeProgress } from '../../presentation/text/progress.ts';
import { warnAboutServices } from '../../rollout/service-findings.ts';
import {
  warnAbout,
  warnAboutFailuresElsewhere,
  warnAboutNodes,
  warnAboutRestore,
} from '../../rollout/update-warnings.ts';
import { warnOnce } from '../../terminal.ts';
import { type CommitOrder, commitWarning, findCommitOrder } from './commit-order.ts';
import { type Comparison, compareWithNodes } from './comparison.ts';
import type { Proposal } from './proposal.ts';
import type { ChangePlan, Context } from './runner.ts';

export interface Review extends ChangePlan, Comparison {
  readonly proposal: Proposal;
  readonly commits: CommitOrder | undefined;
  readonly options: ChangeOptions;
  readonly status: GetStatusResponse;
  readonly addresses: readonly string[];
  /** Undefined if no context supplies the address or the certificate. */
  readonly contextName: string | undefined;
  readonly hasFilter: boolean;
  /** The configured nodes that the rollout would update. */
  readonly selected: readonly string[];
  /** Those of `selected` that are unchanged, as far as a restored store knows. The change only waits for their check-ins. */
  readonly awaited: readonly string[];
  /** The nodes that cannot be planned, because a secret is missing. */
  readonly withoutSecret: readonly string[];
}

/** Checks the filters, and plans the change. @throws CommandError */
export async function prepareReview(
  proposal: Proposal,
  options: ChangeOptions,
  status: GetStatusResponse,
  context: Context,
): Promise<Review> {
  const { flags, provisioner, terminal, runner } = context;
  await checkFilters(proposal, context);
  for (const warning of proposal.response.warnings) warnOnce(terminal, printable(warning));
  const commits = await findCommitOrder(proposal, context);
  const planned = await withNodeProgress(terminal, 'Planning', (report) =>
    runner.plan(proposal, options, report),
  );
  const comparison = await compareWithNodes(proposal, planned, context);
  const { nodes, updatesEnabled } = planned.plan;
  const outOfScope = new Set(planned.outOfScope);
  const selected = updatesEnabled
    ? nodes.filter((node) => node.selected && !outOfScope.has(node.identity))
    : [];
  const isAwaited = ({ result, notSeenSinceRestore }: NodePlan) =>
    notSeenSinceRestore && result === PlanResult.UNCHANGED && !options.force;
  return {
    ...planned,
    ...comparison,
    proposal,
    commits,
    options,
    status,
    addresses: provisioner.target.addresses,
    contextName: contextNameOf(context),
    hasFilter: hasFilter(flags),
    selected: namesOf(selected),
    awaited: namesOf(selected.filter(isAwaited)),
    withoutSecret: namesOf(nodes.filter(({ leftOutReason }) => leftOutReason === 'SECRET_MISSING')),
  };
}

/** Returns the plans of the nodes in scope that have a finding. */
export function plansWithFindings({ plan, withFindings }: Review): NodePlan[] {
  const names = new Set(withFindings);
  return plan.nodes.filter(({ identity }) => names.has(identity));
}

/** Prints a warning for each risk of the change. */
export async function warnAboutReview(
  review: Review,
  { flags, provisioner, terminal }: Context,
): Promise<void> {
  const warning = commitWarning(review.proposal, review.commits, flags);
  if (warning !== undefined) warnOnce(terminal, warning);
  const { nodes, updatesEnabled } = review.plan;
  if (!updatesEnabled) return;
  const selected = new Set(review.selected);
  const outOfScope = new Set(review.outOfScope);
  const inScope = nodes
    .filter(({ identity }) => !outOfScope.has(identity))
    .map(({ identity, modifiedCount = 0, clone }) => ({
      identity,
      hasLocalEdits: modifiedCount > 0,
      isCloned: clone !== undefined,
    }));
  const updated = inScope.filter(({ identity }) => selected.has(identity));
  warnAboutNodes(updated, inScope, new Map(nodes.map((node) => [node.identity, node])), terminal);
  warnAboutRestore(
    nodes.filter(({ identity }) => !outOfScope.has(identity)),
    false,
    terminal,
  );
  warnAboutServices(
    plansWithFindings(review).filter(({ identity }) => selected.has(identity)),
    flags.force === true,
    terminal,
  );
  const failed = namesOf(nodes.filter((node) => node.repeatsFailure && !selected.has(node.identity)));
  warnAbout('the same content has already failed on', failed, terminal);
  if (selected.size === 0) return;
  const plan = { nodes: nodes.filter(({ identity }) => selected.has(identity)) };
  const others = await failedElsewhere(planApiOf(provisioner), plan, review.hasFilter);
  warnAboutFailuresElsewhere(
    others.filter((identity) => !failed.includes(identity)),
    terminal,
  );
  if (!review.status.profiles?.publication?.whyNone) await warnAboutObstacle(provisioner, terminal, true);
}

/** The filters on the data file apply to the candidate's. */
async function checkFilters(
  { candidate }: Proposal,
  { flags, provisioner, terminal }: Context,
): Promise<void> {
  const filter = filterOf(flags);
  for (const { column } of filter.data) {
    const problem = columnProblem(columnName(column), candidate.set.data?.columns);
    if (problem !== undefined)
      throw new UsageError(`cannot filter by the column ${quote(column)}: ${problem}`);
  }
  for (const warning of await checkFilter(planApiOf(provisioner), { ...filter, data: [] }))
    warnOnce(terminal, warning);
}

function contextNameOf({ flags, provisioner, terminal: { env } }: Context): string | undefined {
  if (flags.context !== undefined) return flags.context;
  const hasAddress = Boolean(flags.provisioner ?? env[addressVariable.provisioner]);
  const hasCertificate = Boolean(flags.tlsCert ?? env.SLIPWAY_TLS_CERT);
  if (hasAddress && (hasCertificate || provisioner.target.tls === undefined)) return undefined;
  return env.SLIPWAY_CONTEXT?.trim() || Contexts.of(env)?.currentName();
}

function namesOf(nodes: readonly NodePlan[]): string[] {
  return nodes.map(({ identity }) => identity);
}
