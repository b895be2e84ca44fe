// Keeps a change away from the helper's nodes, which a provisioner of 0.6.0 or older would select.
// Remove it when the command stops supporting those provisioners.

import type { ChangeOptions } from '../../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { type NodePlan, PlanResult } from '../../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { type ChangePlan, maxListedNodes } from '../runner.ts';

/** Returns the plan as a newer provisioner makes it, and the options that skip the helper's nodes. */
export function withoutHelperNodes(
  planned: ChangePlan,
  options: ChangeOptions,
): { planned: ChangePlan; options: ChangeOptions } {
  if (planned.plannedAt !== undefined) return { planned, options };
  const names = new Set(planned.plan.nodes.filter(staysWithHelper).map(({ identity }) => identity));
  const skipped = [...new Set([...options.skipped, ...names])];
  if (names.size === 0 || skipped.length > maxListedNodes) return { planned, options };

  const nodes = planned.plan.nodes.filter(({ identity }) => !names.has(identity));
  const outOfScope = planned.outOfScope.filter((identity) => !names.has(identity));
  const helper = names.size - (planned.outOfScope.length - outOfScope.length);
  return {
    planned: {
      ...planned,
      plan: { ...planned.plan, nodes },
      outOfScope,
      leftOut: { ...planned.leftOut, helper },
    },
    options: { ...options, skipped },
  };
}

/** Other results also lack a profile if the node was not evaluated. */
function staysWithHelper({ selected, profile, previousProfile, result, reason }: NodePlan): boolean {
  if (!selected || profile !== '' || previousProfile !== undefined) return false;
  return result === PlanResult.CHANGED || reason === 'HELPER_NOT_CALLED';
}
