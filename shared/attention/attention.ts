// Decides what needs an operator, grouped by cause. `slipway status` and the dashboard show one entry for each cause, and
// the provisioner announces it. Nodes belong to the problem, the change or the rollout that has caused their findings.

import type { ListChangesResponse } from '../gen/slipway/provisioner/v1/changes.ts';
import type { FindingGroup } from '../gen/slipway/provisioner/v1/findings.ts';
import type { GetFleetHealthResponse } from '../gen/slipway/provisioner/v1/fleet.ts';
import type { ListPendingMachinesResponse } from '../gen/slipway/provisioner/v1/identity.ts';
import type { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import type { ListRolloutsResponse } from '../gen/slipway/provisioner/v1/rollouts.ts';
import type { ListWebhooksResponse } from '../gen/slipway/provisioner/v1/webhooks.ts';
import { type ChangeCause, changeCauses, type RolloutCause } from './change-causes.ts';
import { merged, originOf, take } from './finding-groups.ts';
import { type ServiceCause, serviceCauses } from './service-causes.ts';

/** The provisioner's responses. One is undefined if its call has failed, or if the site lacks the feature. */
export interface SiteReport {
  readonly status: GetStatusResponse;
  readonly health?: GetFleetHealthResponse | undefined;
  readonly pending?: ListPendingMachinesResponse | undefined;
  readonly rollouts?: ListRolloutsResponse | undefined;
  readonly changes?: ListChangesResponse | undefined;
  readonly webhooks?: ListWebhooksResponse | undefined;
}

/** The nodes that have one finding for one reason. */
export interface NodesCause {
  readonly topic: 'NODES';
  readonly group: FindingGroup;
  /** The rollouts, revisions and other origins of the nodes' findings. */
  readonly origins: readonly string[];
}

/** The machines that wait for approval. */
export interface MachinesCause {
  readonly topic: 'MACHINES';
  readonly names: readonly string[];
  readonly groups: readonly FindingGroup[];
}

export type AttentionCause =
  | (ServiceCause & { readonly topic: 'SERVICE'; readonly groups: readonly FindingGroup[] })
  | ChangeCause
  | RolloutCause
  | NodesCause
  | MachinesCause;

export interface Attention {
  readonly causes: readonly AttentionCause[];
  /** The findings that need no operator. */
  readonly notes: readonly FindingGroup[];
}

/** @param now Unix milliseconds */
export function findAttention(report: SiteReport, now: number): Attention {
  const { status, health, rollouts, changes, webhooks } = report;
  const groups = new Set(health?.causes);
  // The findings and the rollouts are more detailed than these problems, and appear sooner.
  const replaced = [health && 'NODE_CREDENTIALS', rollouts && 'ROLLOUT_UNRESOLVED'];
  const causes: AttentionCause[] = [];
  for (const cause of serviceCauses(status, webhooks, now)) {
    if (replaced.includes(cause.code)) continue;
    causes.push({
      ...cause,
      topic: 'SERVICE',
      groups: take(groups, (each) => originOf(each) === cause.code),
    });
  }
  causes.push(...changeCauses(changes?.changes ?? [], rollouts?.rollouts ?? [], groups));
  const machines = machinesCauses(report, groups);
  const notes = take(groups, ({ severity }) => severity === 'INFO');
  return { causes: [...causes, ...nodesCauses([...groups]), ...machines], notes };
}

function nodesCauses(groups: readonly FindingGroup[]): NodesCause[] {
  const keyOf = ({ code, first }: FindingGroup) => `${code} ${first?.reason}`;
  const byKey = Map.groupBy(groups, keyOf);
  return merged(groups, keyOf).map((group) => ({
    topic: 'NODES',
    group,
    origins: byKey.get(keyOf(group))?.map(originOf) ?? [],
  }));
}

/** Returns the reasons for refusals that another cause already reports. */
function explainedRefusals({ nodeKeys, siteProblems }: GetStatusResponse): string[] {
  if (nodeKeys?.enrolmentClosed) return ['ENROLMENT_CLOSED', 'KEY_UNKNOWN'];
  return siteProblems?.problems.some(({ kind }) => kind === 'NODES_UNKNOWN') ? ['KEY_UNKNOWN'] : [];
}

/** A claim on a bound name is a finding of that node instead. */
function machinesCauses({ status, pending }: SiteReport, groups: Set<FindingGroup>): MachinesCause[] {
  const explained = explainedRefusals(status);
  const names = (pending?.machines ?? [])
    .filter(({ boundKey, refusal }) => !boundKey && !explained.includes(refusal?.reason ?? ''))
    .map(({ refusal }) => refusal?.identity ?? '');
  if (names.length === 0) return [];
  const isListed = ({ first, identities }: FindingGroup) =>
    first?.origin === 'APPROVAL_REQUIRED' && identities.every((name) => names.includes(name));
  return [{ topic: 'MACHINES', names, groups: take(groups, isListed) }];
}
