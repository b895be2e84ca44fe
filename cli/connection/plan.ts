// Reads all pages of a plan.

import { pageSize, pagesOf } from '../../client/pages.ts';
import {
  FleetServiceService,
  type ListNodeRecordsRequest,
  type ListNodeRecordsResponse,
  NodeFilter,
  type NodeRecord,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { UpdateState } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type NodePlan,
  type PlanNodesRequest,
  PlanNodesResponse,
  PlanResult,
  PlanServiceService,
} from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { withoutSecrets } from '../../shared/model/profiles-revision.ts';
import { CommandError } from '../command-error.ts';
import type { ReportNodes } from '../presentation/text/progress.ts';
import type { Connection } from './connect.ts';
import { extra } from './extra.ts';

export interface Plan extends PlanNodesResponse {
  /**
   * True if the pages used different revisions of the profiles. `revision` is then that of the last page. If only secrets
   * have changed, it is false and `revision` is that of the first page, so a rollout checks each node's fingerprint.
   */
  readonly revisionChanged: boolean;
}

export type PlanOptions = Pick<PlanNodesRequest, 'allowRemoval' | 'force' | 'reuseAssessments'>;

/** The RPCs that a plan uses. They reject with a CommandError. */
export interface PlanApi {
  planNodes(request: PlanNodesRequest): Promise<PlanNodesResponse>;
  listNodeRecords(request: ListNodeRecordsRequest): Promise<ListNodeRecordsResponse>;
}

const maxFailedElsewhere = 100;
/** The limit of a filter's list. */
const maxProfiles = 100;
const changingResults: readonly PlanResult[] = [PlanResult.CHANGED, PlanResult.UNKNOWN];

/** @param connection a connection to any service of the provisioner */
export function planApiOf({ call }: Pick<Connection<unknown>, 'call'>): PlanApi {
  return {
    planNodes: (request) => call(PlanServiceService.planNodes, request),
    listNodeRecords: (request) => call(FleetServiceService.listNodeRecords, request),
  };
}

/** Returns the plan of every confirmed node that matches, in identity order. @throws CommandError */
export async function fetchPlan(
  api: Pick<PlanApi, 'planNodes'>,
  filter: NodeFilter,
  options: PlanOptions = {},
  report?: ReportNodes,
): Promise<Plan> {
  const pages: PlanNodesResponse[] = [];
  for await (const page of pagesOf((pageToken) =>
    api.planNodes({ ...options, filter, pageSize, pageToken }),
  )) {
    pages.push(page);
    report?.(page.nodes.length, page.total);
  }
  const last = pages.at(-1) ?? PlanNodesResponse.create();
  const revisionChanged = pages.some(
    ({ revision }) => withoutSecrets(revision) !== withoutSecrets(last.revision),
  );
  return {
    ...last,
    revision: revisionChanged ? last.revision : (pages[0]?.revision ?? ''),
    nodes: pages.flatMap(({ nodes }) => nodes),
    whyStale: pages.find(({ whyStale }) => whyStale)?.whyStale,
    revisionChanged,
  };
}

/**
 * Returns some machines outside the plan on which a profile that it may change has failed, or has no result yet.
 *
 * @param isPartial false if the plan has all confirmed nodes
 */
export async function failedElsewhere(
  api: Pick<PlanApi, 'listNodeRecords'>,
  { nodes }: Pick<Plan, 'nodes'>,
  isPartial = true,
): Promise<string[]> {
  const listed = isPartial ? await troubledUpdates(api, nodes) : [];
  const found = new Set([...nodes.flatMap(({ failedOn }) => failedOn), ...listed]);
  const planned = new Set(nodes.map(({ identity }) => identity));
  return [...found].filter((identity) => !planned.has(identity));
}

/** Returns some nodes of the changed profiles whose update has failed or has no result yet. */
async function troubledUpdates(
  api: Pick<PlanApi, 'listNodeRecords'>,
  nodes: readonly NodePlan[],
): Promise<string[]> {
  const changed = nodes.filter(({ result, profile }) => changingResults.includes(result) && profile !== '');
  const profiles = [...new Set(changed.map(({ profile }) => profile))].slice(0, maxProfiles);
  if (profiles.length === 0) return [];
  // The lists are separate, because the first also has renewals, which could fill its page. The failures are read
  // last, so that they include an update that fails between the two reads.
  const activating = await someRecords(api, profiles, ['UPDATE_UNCONFIRMED']);
  const failed = await someRecords(api, profiles, ['UPDATE_FAILED', 'UPDATE_UNANSWERED', 'AGENT_FELL_BACK']);
  const unconfirmed = activating.filter(({ update }) => update?.state === UpdateState.SENT);
  return [...failed, ...unconfirmed].map(({ identity }) => identity);
}

/** Returns no records if the call fails. */
async function someRecords(
  api: Pick<PlanApi, 'listNodeRecords'>,
  profiles: string[],
  findings: string[],
): Promise<NodeRecord[]> {
  const filter = NodeFilter.create({ profiles, findings });
  const page = await extra(api.listNodeRecords({ filter, pageSize: maxFailedElsewhere, pageToken: '' }));
  return page instanceof CommandError ? [] : page.records;
}
