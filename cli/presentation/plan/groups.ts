// Groups the nodes of a plan that have the same changes or the same message.

import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { editedPaths } from '../describe/installation.js';
import type { Style } from '../text/style.js';

/** A node's result, with lost profiles and the local edits of unchanged nodes set apart. */
export type Section = PlanResult | 'MODIFIED' | 'PROFILE_LOST';

/** Returns the section that lists and counts the node. */
export function sectionOf({
  result,
  reason,
  modifiedPaths,
  modifiedCount = modifiedPaths.length,
}: NodePlan): Section {
  if (reason === 'PROFILE_LOST') return reason;
  return result === PlanResult.UNCHANGED && modifiedCount > 0 ? 'MODIFIED' : result;
}

/** Names one node, because forcing a whole selection would replace the credentials of all its nodes. */
export const restoreAdvice = 'To restore the files of a modified node, run: slipway update ID --force';

/** Returns what an update does about the node's local edits, if it has any. */
export function editNotes(node: NodePlan): string[] {
  if (sectionOf(node) === 'MODIFIED') return [restoreAdvice];
  const isSent = node.result === PlanResult.CHANGED || node.result === PlanResult.UNKNOWN;
  return isSent && node.modifiedPaths.length > 0 ? ['The update overwrites these local edits.'] : [];
}

type PathChange = 'added' | 'changed' | 'removed' | 'restored' | 'left in place' | 'dropped' | 'refused';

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
  return [
    ...marked('added', added),
    ...marked('changed', changed),
    // An older provisioner sends no effects.
    ...marked('removed', effects ? [...new Set([...credentials, ...effects.deleted])] : removed),
    ...marked('restored', effects?.restored),
    ...marked('left in place', effects?.leftInPlace),
    ...marked('dropped', effects?.undetermined),
    ...marked('refused', refusedPaths),
  ];
}

/** Returns true if the node passes from a profile to the helper, and the plan lacks the helper's reply. */
export function movesToHelperWithoutDryRun({ result, profile, previousProfile }: NodePlan): boolean {
  return result === PlanResult.UNKNOWN && Boolean(previousProfile) && profile === '';
}

/** Returns the sentences about a change of profile, the hooks, and what the plan cannot predict. */
export function effectNotes(node: NodePlan): string[] {
  const { effects, profile, previousProfile } = node;
  const source = (name: string) => (name === '' ? 'the helper' : `profile ${printable(name)}`);
  const notes =
    previousProfile === undefined ? [] : [`Moves from ${source(previousProfile)} to ${source(profile)}.`];
  if (movesToHelperWithoutDryRun(node))
    notes.push('Every file, certificate and key that the helper does not return is removed.');
  if (effects === undefined) return notes;
  const { undetermined, nodeHooks, services, possibleServices, rulesKnown } = effects;
  const list = (names: readonly string[]) => printable(names.join(', '));
  const hooks = [...(nodeHooks ? ['the node'] : []), ...services];
  if (undetermined.length > 0)
    notes.push('The agent has not reported whether a dropped file is removed, restored or left in place.');
  if (!rulesKnown) notes.push('It is not known which hooks run, or whether the agent allows the paths.');
  if (hooks.length > 0) notes.push(`Runs the hooks of: ${list(hooks)}.`);
  if (possibleServices.length > 0) notes.push(`May run the hooks of: ${list(possibleServices)}.`);
  return notes;
}

/** Returns false for an unchanged node, unless it moves to another profile. */
export function isListed(node: NodePlan): boolean {
  return sectionOf(node) !== PlanResult.UNCHANGED || node.previousProfile !== undefined;
}

export const cloneAdvice = 'Two machines use each name, and an update reaches only one. See slipway why ID.';

/** The results that a plan lists, in order. */
export const sections: readonly (readonly [Section, string, Style])[] = [
  [PlanResult.CHANGED, 'would change', 'busy'],
  ['PROFILE_LOST', 'without a profile', 'bad'],
  [PlanResult.FAILED, 'would fail', 'bad'],
  [PlanResult.REFUSED, 'would be refused', 'bad'],
  [PlanResult.DEFERRED, 'would be deferred', 'busy'],
  [PlanResult.UNKNOWN, 'unknown', 'title'],
  ['MODIFIED', 'modified locally', 'busy'],
  [PlanResult.UNCHANGED, 'unchanged', 'good'],
];

/** By the reason of the result. */
export const advice: ReadonlyMap<string, string> = new Map([
  [
    'PROFILE_LOST',
    "Updates leave the node alone. Correct the profile's match or the data file. To pass the node to the helper, see slipway plan --allow-removal.",
  ],
  [
    'PATH_NOT_ALLOWED',
    "Correct the path, or add its directory to allowed_paths in the node's agent.yaml and restart the agent. For a managed node, add it to a service's paths in the profile.",
  ],
  ['NODE_REFUSED', 'The node keeps its files, but its renewals fail, so its credentials will expire.'],
  ['NO_DELIVERY', 'Update the node once; later plans then cover it.'],
  ['DIGEST_KEY_CHANGED', 'Restore the previous digest_key_file, or update the node once.'],
  ['INPUT_TOO_LARGE', "Reduce the node's facts. An update still sends nothing if nothing has changed."],
  ['HELPER_NOT_CALLED', 'Make the helper honour dry_run in its input, then set helper_dry_run: true.'],
  ['INSPECTION_PENDING', "Plan again once the provisioner has fetched the node's changed facts."],
  ['PLAN_TIMEOUT', 'Pass a longer --timeout.'],
]);

/** Returns the nodes with equal details, largest group first. */
export function grouped(nodes: readonly NodePlan[]): NodePlan[][] {
  const groups = new Map<string, NodePlan[]>();
  for (const node of nodes) {
    const key = JSON.stringify([
      pathChanges(node),
      effectNotes(node),
      node.reason,
      node.message,
      editedPaths(node),
    ]);
    if (groups.get(key)?.push(node) === undefined) groups.set(key, [node]);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
