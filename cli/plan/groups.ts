// Groups the nodes of a plan that have the same changes or the same message.

import { type NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { editedPaths } from '../describe/installation.js';
import type { Style } from '../text/style.js';

/** A node's result, with the unchanged nodes that have local edits set apart. */
export type Section = PlanResult | 'MODIFIED';

/** Returns the section that lists and counts the node. */
export function sectionOf({
  result,
  modifiedPaths,
  modifiedCount = modifiedPaths.length,
}: NodePlan): Section {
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

export const cloneAdvice = 'Two machines use each name, and an update reaches only one. See slipway why ID.';

/** The results that a plan lists, in order. */
export const sections: readonly (readonly [Section, string, Style])[] = [
  [PlanResult.CHANGED, 'would change', 'busy'],
  [PlanResult.FAILED, 'would fail', 'bad'],
  [PlanResult.REFUSED, 'would be refused', 'bad'],
  [PlanResult.DEFERRED, 'would be deferred', 'busy'],
  [PlanResult.UNKNOWN, 'unknown', 'title'],
  ['MODIFIED', 'modified locally', 'busy'],
];

/** By the reason of an unknown result. */
export const advice: ReadonlyMap<string, string> = new Map([
  ['NO_DELIVERY', 'Update or reprovision the node once; later plans then cover it.'],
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
      node.added,
      node.changed,
      node.removed,
      node.reason,
      node.message,
      editedPaths(node),
    ]);
    if (groups.get(key)?.push(node) === undefined) groups.set(key, [node]);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
