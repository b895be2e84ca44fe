// Finds the nodes that the provisioner's plan selects for `slipway update`, and reports the others.

import type { LeftOutCounts } from '../../shared/gen/slipway/provisioner/v1/changes.ts';
import { type NodeFilter, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { type NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError, exitCodes } from '../command-error.ts';
import type { Connection } from '../connection/connect.ts';
import { failedElsewhere, fetchPlan, type Plan, planApiOf } from '../connection/plan.ts';
import { filterOf } from '../options/node-filter.ts';
import { withNodeProgress } from '../presentation/text/progress.ts';
import type { Terminal } from '../terminal.ts';
import { countLeftOut, leftOutText } from './left-out.ts';
import { asOutdated, type MatchedNode } from './matched-node.ts';
import { warnAboutServices } from './service-findings.ts';
import { warnAboutFailuresElsewhere, warnAboutNodes, warnAboutRestore } from './update-warnings.ts';

export interface UpdateSelection {
  readonly selected: readonly MatchedNode[];
  readonly revision: string;
  /** In the order of `selected`. */
  readonly fingerprints: string[];
  readonly leftOut: LeftOutCounts;
  /** The plans of the matching nodes. */
  readonly plans: readonly NodePlan[];
}

export interface UpdateOptions {
  readonly filter: NodeFilter;
  readonly matching: readonly MatchedNode[];
  /** True if the command names one node, which is never left out. */
  readonly isOneUpdate: boolean;
  /** True if the command names each node. */
  readonly isNamed?: boolean;
  /** False if the filter matches the whole fleet. */
  readonly isPartial: boolean;
  /** `secret` limits the selection to the nodes that use it. */
  readonly flags: { readonly force?: true; readonly allowRemoval?: true; readonly secret?: string };
}

/** Plans cover only confirmed nodes, so the plan for this filter has only the state of the profiles and settings. */
export const noPlannedNodes: NodeFilter = filterOf({ state: [NodeState.SHUT_DOWN] });

/**
 * Checks that the site can update nodes, and leaves out those that an update would not change.
 *
 * @throws CommandError
 */
export async function selectUpdates(
  provisioner: Connection<unknown>,
  options: UpdateOptions,
  terminal: Terminal,
): Promise<UpdateSelection> {
  const { filter, isOneUpdate, isPartial } = options;
  const { force = false, allowRemoval, secret } = options.flags;
  const api = planApiOf(provisioner);
  const wholePlan = await withNodeProgress(terminal, 'Planning', (report) =>
    fetchPlan(api, filter, { allowRemoval, force }, report),
  );
  const plan = secret === undefined ? wholePlan : narrowToSecret(wholePlan, secret);
  if (!plan.updatesEnabled)
    throw new CommandError('updates need node_keys, which is off; use slipway reprovision');
  if (plan.revisionChanged)
    throw new CommandError('the profiles changed during the plan; run the command again');
  if (plan.profilesProblem !== '') {
    const problem = `the previous profiles are in use: ${printable(plan.profilesProblem)}`;
    if (!force)
      throw new CommandError(`${problem}\nCorrect the profiles, or pass --force to send the previous ones.`);
    terminal.err(`warning: ${problem}\n`);
  }
  const plans = new Map(plan.nodes.map((node) => [node.identity, node]));
  const matching = options.matching.filter(({ identity }) => secret === undefined || plans.has(identity));
  const { selected: records, leftOut } = splitForUpdate(matching, plans, isOneUpdate);
  const selected = records.map((record) =>
    plans.get(record.identity)?.result === PlanResult.CHANGED ? asOutdated(record) : record,
  );
  terminal.err(leftOutText(leftOut));
  warnAboutNodes(selected, matching, plans, terminal);
  const scopePlans = matching.flatMap(({ identity }) => plans.get(identity) ?? []);
  warnAboutRestore(scopePlans, options.isNamed === true, terminal);
  warnAboutServices(
    selected.flatMap(({ identity }) => plans.get(identity) ?? []),
    force,
    terminal,
  );
  warnAboutFailuresElsewhere(await failedElsewhere(api, plan, isPartial), terminal);
  return {
    selected,
    revision: plan.revision,
    fingerprints: selected.map(({ identity }) => plans.get(identity)?.fingerprint ?? ''),
    leftOut,
    plans: scopePlans,
  };
}

/**
 * Decides which nodes an update selects, for the command and the dashboard.
 *
 * @param isOneUpdate true if the operator has named one node. It is selected whatever its plan says, so that its update
 *   reports its own result.
 */
export function splitForUpdate<Node extends Pick<MatchedNode, 'identity' | 'state'>>(
  nodes: readonly Node[],
  plans: ReadonlyMap<string, NodePlan>,
  isOneUpdate: boolean,
): { selected: Node[]; leftOut: LeftOutCounts } {
  const selected: Node[] = [];
  const unselected: NodePlan[] = [];
  let unconfirmed = 0;
  for (const node of nodes) {
    const plan = plans.get(node.identity);
    if (isOneUpdate || plan?.selected) selected.push(node);
    else if (node.state !== NodeState.CONFIRMED) unconfirmed += 1;
    // A node without a plan has stopped matching the filter since it was listed.
    else if (plan !== undefined) unselected.push(plan);
  }
  return { selected, leftOut: { ...countLeftOut(unselected), unconfirmed } };
}

/** @throws CommandError if no node uses the secret */
function narrowToSecret(plan: Plan, secret: string): Plan {
  const nodes = plan.nodes.filter(({ secrets }) => secrets.includes(secret));
  if (nodes.length > 0) return { ...plan, nodes };
  throw new CommandError(
    `no configured node that matches uses the secret ${secret}; "slipway secret list" shows the names`,
    { exitCode: exitCodes.notFound },
  );
}
