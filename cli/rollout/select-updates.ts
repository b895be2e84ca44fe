// Finds the nodes that the provisioner's plan selects for `slipway update`, and reports the others.

import { kindOfPart } from '../../services/provisioner/offline/codes.js';
import { type NodeFilter, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../shared/telemetry/printable.js';
import { count } from '../../shared/text.js';
import { CommandError } from '../command-error.js';
import type { Connection } from '../connection/connect.js';
import { failedElsewhere, fetchPlan, planApiOf } from '../connection/plan.js';
import { filterOf } from '../options/node-filter.js';
import { movesToHelperWithoutDryRun, sectionOf } from '../presentation/plan/groups.js';
import { withNodeProgress } from '../presentation/text/progress.js';
import type { Terminal } from '../terminal.js';
import type { MatchedNode } from './matched-node.js';

export interface UpdateSelection {
  readonly selected: readonly MatchedNode[];
  readonly revision: string;
  /** In the order of `selected`. */
  readonly fingerprints: string[];
  /** `unchanged` includes the `modified` nodes, as their result in a plan does. */
  readonly leftOut: Readonly<Record<keyof typeof reasons, number>>;
}

export interface UpdateOptions {
  readonly filter: NodeFilter;
  readonly matching: readonly MatchedNode[];
  /** True if the command names one node, which is never left out. */
  readonly isOneUpdate: boolean;
  /** False if the filter matches the whole fleet. */
  readonly isPartial: boolean;
  readonly force: boolean;
  readonly allowRemoval: boolean | undefined;
  readonly reuseAssessments?: boolean;
}

const reasons = {
  unchanged: 'that would not change',
  modified: 'whose only difference is a local edit',
  refused: 'that would be refused',
  unconfirmed: 'without a confirmed configuration',
  profileLost: 'that no profile matches any more',
  secretMissing: 'whose secret is missing',
} as const;

const leftOutKeys: ReadonlyMap<string, keyof typeof reasons> = new Map([
  ['MODIFIED', 'modified'],
  ['REFUSED', 'refused'],
  ['PROFILE_LOST', 'profileLost'],
  ['SECRET_MISSING', 'secretMissing'],
]);

const shownNames = 10;

/** Plans cover only confirmed nodes, so the plan for this filter has only the state of the profiles and settings. */
export const noPlannedNodes: NodeFilter = filterOf({ state: [NodeState.SHUT_DOWN] });

/**
 * Checks that the site can update nodes, and leaves out those that an update would not change.
 *
 * @throws CommandError
 */
export async function selectUpdates(
  provisioner: Connection<unknown>,
  { filter, matching, isOneUpdate, isPartial, force, allowRemoval, reuseAssessments }: UpdateOptions,
  terminal: Terminal,
): Promise<UpdateSelection> {
  const api = planApiOf(provisioner);
  const plan = await withNodeProgress(terminal, 'Planning', (report) =>
    fetchPlan(api, filter, { allowRemoval, force, reuseAssessments }, report),
  );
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
  const leftOut = { unchanged: 0, modified: 0, refused: 0, unconfirmed: 0, profileLost: 0, secretMissing: 0 };
  const selected: MatchedNode[] = [];
  for (const record of matching) {
    const node = plans.get(record.identity);
    if (isOneUpdate || node?.selected) selected.push(asPlanned(record, node));
    else if (record.state !== NodeState.CONFIRMED) leftOut.unconfirmed += 1;
    // A node without a plan has stopped matching the filter since it was listed.
    else if (node !== undefined) leftOut[leftOutKey(node)] += 1;
  }
  for (const reason of [
    'unchanged',
    'refused',
    'unconfirmed',
    'profileLost',
    'secretMissing',
    'modified',
  ] as const)
    if (leftOut[reason] > 0) terminal.err(`Left out ${count(leftOut[reason], 'node')} ${reasons[reason]}.\n`);
  if (leftOut.modified > 0) terminal.err('slipway plan lists the edits, and how to restore the files.\n');
  warnAboutNodes(selected, matching, plans, terminal);
  if (isPartial)
    warnAbout(
      'an update of the same profile has failed, or has no result yet, on',
      await failedElsewhere(api, plan),
      terminal,
    );
  return {
    selected,
    revision: plan.revision,
    fingerprints: selected.map(({ identity }) => plans.get(identity)?.fingerprint ?? ''),
    leftOut: { ...leftOut, unchanged: leftOut.unchanged + leftOut.modified },
  };
}

/** Returns, for example, `2 nodes that would not change` for each reason. */
export function describeLeftOut(unselected: readonly NodePlan[]): string[] {
  return Object.entries(reasons).flatMap(([key, text]) => {
    const { length } = unselected.filter((node) => leftOutKey(node) === key);
    return length === 0 ? [] : `${count(length, 'node')} ${text}`;
  });
}

function leftOutKey({ leftOutReason }: NodePlan): keyof typeof reasons {
  return leftOutKeys.get(leftOutReason) ?? 'unchanged';
}

/** The records were read before the plan, which may have waited for an edit to be loaded. */
function asPlanned(node: MatchedNode, plan: NodePlan | undefined): MatchedNode {
  return plan?.result === PlanResult.CHANGED ? { ...node, isOutdated: true } : node;
}

function warnAbout(text: string, identities: readonly string[], terminal: Terminal): void {
  const names = identities.slice(0, shownNames).map((identity) => printable(identity));
  const more = identities.length > shownNames ? ` and ${identities.length - shownNames} more` : '';
  if (identities.length > 0) terminal.err(`warning: ${text} ${names.join(', ')}${more}\n`);
}

function warnAboutNodes(
  selected: readonly MatchedNode[],
  matching: readonly MatchedNode[],
  plans: ReadonlyMap<string, NodePlan>,
  terminal: Terminal,
): void {
  const warn = (text: string, nodes: readonly MatchedNode[]) =>
    warnAbout(
      text,
      nodes.map(({ identity }) => identity),
      terminal,
    );
  warn(
    'an update that is forced or has other changes overwrites the local edits on',
    selected.filter(({ hasLocalEdits }) => hasLocalEdits),
  );
  const planned = (nodes: readonly MatchedNode[], test: (plan: NodePlan) => boolean) =>
    nodes.filter(({ identity }) => test(plans.get(identity) ?? NodePlan.create()));

  warn(
    'the update removes a certificate from',
    planned(selected, ({ removed }) => removed.some((path) => kindOfPart(path)?.endsWith('_CERTIFICATE'))),
  );
  warn(
    'every file, certificate and key that the helper does not return is removed from',
    planned(selected, movesToHelperWithoutDryRun),
  );
  warn(
    'these nodes have lost their profile, and keep their files; see slipway plan:',
    planned(matching, ({ reason }) => reason === 'PROFILE_LOST'),
  );
  warn(
    'these nodes wait for a secret, and keep their files; see slipway plan:',
    planned(matching, ({ reason }) => reason === 'SECRET_MISSING'),
  );
  warn(
    'no hook could undo a new service if it cut the node off; see slipway plan for',
    planned(selected, ({ effects }) => (effects?.servicesWithoutUndo.length ?? 0) > 0),
  );
  warn(
    'slipway plan predicts a failure for',
    planned(selected, (plan) => sectionOf(plan) === PlanResult.FAILED),
  );
  warn(
    'the same update has already failed on',
    planned(selected, ({ repeatsFailure }) => repeatsFailure),
  );
  warn(
    'an earlier update has no result yet on',
    planned(selected, ({ reason }) => reason === 'UPDATE_UNCONFIRMED'),
  );
  warn(
    'an update reaches only one machine for each of these cloned nodes:',
    matching.filter(({ isCloned }) => isCloned),
  );
}
