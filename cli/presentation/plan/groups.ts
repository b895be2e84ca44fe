// Groups the nodes of a plan that have the same changes or the same message.

import type { Finding } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  type AttributeReset,
  type NodePlan,
  PlanResult,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { examples } from '../describe/attention.ts';
import { editedPaths } from '../describe/installation.ts';
import { sentence } from '../text/sentence.ts';
import type { Style } from '../text/style.ts';

/** A node's result, with lost profiles, frozen nodes and the local edits of unchanged nodes set apart. */
export type Section = PlanResult | 'MODIFIED' | 'PROFILE_LOST' | 'SECRET_MISSING' | 'FROZEN';

/** Returns the section that lists and counts the node. */
export function sectionOf({
  result,
  reason,
  leftOutReason,
  modifiedPaths,
  modifiedCount = modifiedPaths.length,
}: NodePlan): Section {
  if (reason === 'PROFILE_LOST' || reason === 'SECRET_MISSING') return reason;
  if (leftOutReason === 'FROZEN') return leftOutReason;
  return result === PlanResult.UNCHANGED && modifiedCount > 0 ? 'MODIFIED' : result;
}

/** Returns a warning if the node's update would overwrite local edits. */
export function editNotes(node: NodePlan): string[] {
  const isSent = node.result === PlanResult.CHANGED || node.result === PlanResult.UNKNOWN;
  return isSent && node.modifiedPaths.length > 0 ? ['The update overwrites these local edits.'] : [];
}

/** Returns the provisioner's advice for a group of nodes with the same result, if it has any. */
export function groupAdvice([first, ...others]: readonly NodePlan[]): string[] {
  if (!first?.advice) return [];
  const advice =
    others.length > 0 ? first.advice : first.advice.replaceAll(/\bNAME\b/g, () => first.identity);
  return [sentence(printable(advice))];
}

/** The nodes of a plan that have a finding with one code. */
export interface PlanFinding {
  /** That of the first node. */
  readonly first: Finding;
  readonly identities: string[];
}

/** Returns the findings that an operator should know before applying the plan. */
export function planFindings(nodes: readonly NodePlan[]): PlanFinding[] {
  const groups = new Map<string, PlanFinding>();
  for (const { identity, findings } of nodes) {
    for (const first of findings.filter(({ severity }) => severity !== 'INFO')) {
      const group = groups.getOrInsert(first.code, { first, identities: [] });
      if (group.identities.at(-1) !== identity) group.identities.push(identity);
    }
  }
  return [...groups.values()];
}

/**
 * Returns why the plan should not be applied as it is, or an empty string.
 *
 * @param failedElsewhere machines outside the plan on which one of its profiles has failed, or has no result yet
 */
export function planWarning(
  nodes: readonly NodePlan[],
  failedElsewhere: readonly string[],
  isPublishing = false,
): string {
  const withApply = isPublishing ? ' with "slipway apply"' : '';
  const names = (test: (node: NodePlan) => boolean) => nodes.filter(test).map(({ identity }) => identity);
  const list = (identities: readonly string[]) => examples(identities, identities.length);
  const repeated = names(({ repeatsFailure }) => repeatsFailure);
  if (repeated.length > 0)
    return `This change has already failed on ${list(repeated)}. Fix or revert it${withApply}, and plan again. If the fault was in those nodes, repair them and update each by its name.`;
  if (failedElsewhere.length > 0)
    return `The same profile has failed, or has no result yet, on ${list(failedElsewhere)}. See "slipway why ${printable(failedElsewhere[0] ?? '')}" before you go on.`;
  const newer = names(({ contentUnknown }) => contentUnknown === true);
  if (newer.length > 0)
    return `The content of ${list(newer)} is newer than the store. Only an update that names a node replaces it.`;
  const unconfirmed = names(({ reason }) => reason === 'UPDATE_UNCONFIRMED');
  if (unconfirmed.length > 0)
    return `An update has no result yet on ${list(unconfirmed)}. Wait for it and plan again, because a change can cut a node off.`;
  const failing = names(({ selected, result }) => selected === true && failingResults.includes(result));
  if (failing.length === 0) return '';
  const editNote = isPublishing ? ' An edit of the profiles needs "slipway apply".' : '';
  return `The update would fail on ${list(failing)}, which can stop a rollout. Correct that first, or leave the nodes out with --exclude.${editNote}`;
}

/** Returns one warning for all nodes whose hooks could keep the provisioner from dialling them, or none. It is not a full sentence. */
export function blockedPortWarnings(nodes: readonly NodePlan[]): string[] {
  const names = nodes.filter(({ effects }) => effects?.mayBlockPort).map(({ identity }) => identity);
  if (names.length === 0) return [];
  return [
    `${count(names.length, 'dialled node')} (${examples(names, names.length)}) would not roll back if a hook blocked the agent's port; keep that port open in any firewall change, or first set call_home in agent.yaml`,
  ];
}

const failingResults: readonly PlanResult[] = [PlanResult.FAILED, PlanResult.DEFERRED];

type PathChange =
  'added' | 'changed' | 'reset' | 'removed' | 'restored' | 'left in place' | 'dropped' | 'refused';

/** Returns each path of a node's plan, with what happens to it. */
export function pathChanges({
  added,
  changed,
  removed,
  effects,
  refusedPaths,
}: NodePlan): (readonly [PathChange, string])[] {
  const marked = (change: PathChange, paths: readonly string[] = []) =>
    paths.map((path) => [change, printable(path)] as const);
  const credentials = removed.filter((path) => /^\(.*\)$/.test(path));
  const resets = resetsByPath(effects?.resets ?? []);
  return [
    ...marked('added', added),
    ...marked('changed', changed),
    // A plan has effects only if it predicts a change.
    ...marked('removed', effects ? [...new Set([...credentials, ...effects.deleted])] : removed),
    ...marked('restored', effects?.restored),
    ...marked(
      'left in place',
      effects?.leftInPlace.filter((path) => !resets.has(path)),
    ),
    ...marked(
      'reset',
      [...resets].map(([path, changes]) => `${path} (${changes.join(', ')})`),
    ),
    ...marked('dropped', effects?.undetermined),
    ...marked('refused', refusedPaths),
  ];
}

function resetsByPath(resets: readonly AttributeReset[]): Map<string, string[]> {
  const byPath = new Map<string, string[]>();
  for (const { path, attribute, value } of resets)
    byPath.getOrInsert(path, []).push(`${attribute} returns to ${value || 'the default'}`);
  return byPath;
}

/** Returns true if the node passes from a profile to the helper, and the plan lacks the helper's reply. */
export function movesToHelperWithoutDryRun({ result, profile, previousProfile }: NodePlan): boolean {
  return result === PlanResult.UNKNOWN && Boolean(previousProfile) && profile === '';
}

/** Returns the sentences about a change of profile, the hooks, and what the plan cannot predict. */
export function effectNotes(node: NodePlan): string[] {
  const { effects, profile, previousProfile } = node;
  const source = (name: string) => (name === '' ? 'the helper' : `profile ${printable(name)}`);
  // A site without a helper defers a node that matches no profile.
  const isUnmatched = profile === '' && node.result === PlanResult.DEFERRED;
  const target = isUnmatched ? 'no profile' : source(profile);
  const notes = previousProfile === undefined ? [] : [`Moves from ${source(previousProfile)} to ${target}.`];
  if (movesToHelperWithoutDryRun(node))
    notes.push('Every file, certificate and key that the helper does not return is removed.');
  if (effects === undefined) return notes;
  const { undetermined, nodeHooks, services, possibleServices, rulesKnown } = effects;
  const list = (names: readonly string[]) => printable(names.join(', '));
  const hooks = [...(nodeHooks ? ['the node'] : []), ...services];
  if (undetermined.length > 0)
    notes.push('The agent has not reported whether a dropped file is removed, restored or left in place.');
  if (effects.resetsTruncated)
    notes.push(
      'The agent could not report all earlier modes, owners and groups, so further ones may be reset.',
    );
  if (!rulesKnown) notes.push('It is not known which hooks run, or whether the agent allows the paths.');
  if (hooks.length > 0) notes.push(`Runs the hooks of: ${list(hooks)}.`);
  if (possibleServices.length > 0) notes.push(`May run the hooks of: ${list(possibleServices)}.`);
  for (const name of effects.droppedServices)
    notes.push(
      `Drops the service ${printable(name)}. It is stopped only if one of its files is removed and it has a hook for that.`,
    );
  for (const name of effects.servicesWithoutUndo)
    notes.push(
      `Warning: no hook could undo the new service ${printable(name)} if it cut the node off. If it affects the network, give it a deactivate hook.`,
    );
  return notes;
}

/** Returns false for an unchanged node, unless it moves to another profile. */
export function isListed(node: NodePlan): boolean {
  return sectionOf(node) !== PlanResult.UNCHANGED || node.previousProfile !== undefined;
}

/** The results that a plan lists, in order. */
export const sections: readonly (readonly [Section, string, Style])[] = [
  [PlanResult.CHANGED, 'would change', 'busy'],
  ['PROFILE_LOST', 'without a profile', 'bad'],
  ['SECRET_MISSING', 'without a secret', 'bad'],
  [PlanResult.FAILED, 'would fail', 'bad'],
  [PlanResult.REFUSED, 'would be refused', 'bad'],
  [PlanResult.DEFERRED, 'would be deferred', 'busy'],
  ['FROZEN', 'frozen', 'title'],
  [PlanResult.UNKNOWN, 'unknown', 'title'],
  ['MODIFIED', 'modified locally', 'busy'],
  [PlanResult.UNCHANGED, 'unchanged', 'quiet'],
];

/** Returns the nodes with equal details, largest group first. */
export function grouped(nodes: readonly NodePlan[]): NodePlan[][] {
  const groups = new Map<string, NodePlan[]>();
  for (const node of nodes) {
    const key = JSON.stringify([
      pathChanges(node),
      effectNotes(node),
      node.reason,
      node.message,
      node.contentUnknown,
      editedPaths(node),
    ]);
    groups.getOrInsert(key, []).push(node);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
