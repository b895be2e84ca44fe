// Reads all pages of a plan.

import { pageSize, pagesOf } from '../../client/pages.js';
import type { NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { PlanNodesResponse, PlanServiceService } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import type { Connection } from './connect.js';

export interface Plan extends PlanNodesResponse {
  /** True if the pages used different revisions of the profiles. `revision` is then that of the last page. */
  readonly revisionChanged: boolean;
}

/**
 * Returns the plan of every confirmed node that matches, in identity order.
 *
 * @param connection a connection to any service of the provisioner
 * @throws CommandError
 */
export function fetchPlan(
  { call }: Pick<Connection<unknown>, 'call'>,
  filter: NodeFilter,
  allowRemoval?: boolean,
): Promise<Plan> {
  return joinPlan((pageToken) =>
    call(PlanServiceService.planNodes, { filter, pageSize, pageToken, allowRemoval }),
  );
}

/** Joins the pages that `fetch` returns. */
export async function joinPlan(fetch: (pageToken: string) => Promise<PlanNodesResponse>): Promise<Plan> {
  const pages: PlanNodesResponse[] = [];
  for await (const page of pagesOf(fetch)) pages.push(page);
  const last = pages.at(-1) ?? PlanNodesResponse.create();
  return {
    ...last,
    nodes: pages.flatMap(({ nodes }) => nodes),
    revisionChanged: pages.some(({ revision }) => revision !== last.revision),
  };
}
