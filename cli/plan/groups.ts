// Groups the nodes of a plan that have the same changes or the same message.

import { type NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import type { Style } from '../text/style.js';

/** The results that a plan lists, in order. */
export const sections: readonly (readonly [PlanResult, string, Style])[] = [
  [PlanResult.CHANGED, 'would change', 'busy'],
  [PlanResult.FAILED, 'would fail', 'bad'],
  [PlanResult.REFUSED, 'would be refused', 'bad'],
  [PlanResult.DEFERRED, 'would be deferred', 'busy'],
  [PlanResult.UNKNOWN, 'unknown', 'title'],
];

/** By the reason of an unknown result. */
export const advice: ReadonlyMap<string, string> = new Map([
  ['NO_DELIVERY', 'Update or reprovision the node once; later plans then cover it.'],
  ['DIGEST_KEY_CHANGED', 'Restore the previous digest_key_file, or update the node once.'],
  ['INPUT_TOO_LARGE', "Reduce the node's facts. An update still sends nothing if nothing has changed."],
  ['HELPER_NOT_CALLED', 'Make the helper honour dry_run in its input, then set helper_dry_run: true.'],
  ['PLAN_TIMEOUT', 'Pass a longer --timeout.'],
]);

/** Returns the nodes with equal details, largest group first. */
export function grouped(nodes: readonly NodePlan[]): NodePlan[][] {
  const groups = new Map<string, NodePlan[]>();
  for (const node of nodes) {
    const key = JSON.stringify([node.added, node.changed, node.removed, node.reason, node.message]);
    if (groups.get(key)?.push(node) === undefined) groups.set(key, [node]);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
