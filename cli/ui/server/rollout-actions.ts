// Starts rollouts, from a plan or from a selection of nodes.

import { pageSize } from '../../../client/pages.ts';
import { startRollout } from '../../../client/start-rollout.ts';
import type { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { StartRolloutRequest } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { counted } from '../../../shared/text.ts';
import { fetchPlan, type Plan } from '../../connection/plan.ts';
import { filterOf } from '../../options/node-filter.ts';
import { retired } from '../../presentation/describe/failures.ts';
import { type OperationName, operations } from '../../presentation/describe/rollouts.ts';
import { leftOutReasons } from '../../rollout/left-out.ts';
import { noPlannedNodes, splitForUpdate } from '../../rollout/select-updates.ts';
import { warnIfUnanswered } from '../../rollout/start.ts';
import type { ActionRequest, Notice, Pace } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { nodesToApply, planObstacle } from '../views/plan.ts';
import { ifCurrent } from './current-records.ts';
import { HttpError } from './http.ts';
import type { Plans } from './plans.ts';
import type { Selections } from './selection.ts';

export async function applyPlan(
  api: ProvisionerApi,
  plans: Plans,
  request: Extract<ActionRequest, { action: 'apply' }>,
): Promise<Notice> {
  const plan = await plans.get(request.plan);
  const obstacle = planObstacle(plan);
  if (obstacle !== '') throw new HttpError(409, obstacle);
  // Only an update is tied to a revision, so a plan that reprovisions needs this check.
  const { revision, updatesEnabled } = await currentSite(api);
  if (revision !== plan.revision || updatesEnabled !== plan.updatesEnabled)
    throw new HttpError(409, 'the profiles or the settings have changed since this plan; plan again');
  plans.claim(request.plan);
  return start(api, updatesEnabled ? 'update' : 'reprovision', nodesToApply(plan), request, plan);
}

/** Leaves out retired nodes and, from an update, those that `slipway update` leaves out. */
export async function roll(
  api: ProvisionerApi,
  selections: Selections,
  request: Extract<ActionRequest, { action: 'roll' }>,
): Promise<Notice> {
  const site = request.operation === 'update' ? await currentSite(api) : undefined;
  if (site?.updatesEnabled === false) throw new HttpError(409, 'updates need node_keys, which is off');
  const nodes: Pick<NodeRecord, 'identity' | 'state'>[] = [];
  let retiredNodes = 0;
  for await (const page of selections.pages(request.selection))
    for (const { identity, state, reason } of page) {
      if (reason === retired) retiredNodes += 1;
      else nodes.push({ identity, state });
    }
  const plan = site && (await planNodes(api, site, namesOf(nodes)));
  const plans = new Map(plan?.nodes.map((node) => [node.identity, node]));
  const update = plan && splitForUpdate(nodes, plans, nodes.length + retiredNodes === 1);
  const selected = update?.selected ?? nodes;
  const reasons = update ? leftOutReasons(update.leftOut) : [];
  if (selected.length === 0 && reasons.length > 0)
    throw new HttpError(
      409,
      `nothing to update: the selection has only ${reasons.join(' and ')}; see the plan`,
    );
  const notice = await start(api, request.operation, namesOf(selected), request, plan);
  if (retiredNodes > 0) reasons.unshift(counted(retiredNodes, 'retired node'));
  return reasons.length === 0
    ? notice
    : { ...notice, message: `${notice.message}, leaving out ${reasons.join(' and ')}` };
}

function namesOf(nodes: readonly Pick<NodeRecord, 'identity'>[]): string[] {
  return nodes.map(({ identity }) => identity);
}

/** Plans the named nodes at the site's revision. @throws HttpError if the profiles change meanwhile */
async function planNodes(api: ProvisionerApi, site: Plan, identities: readonly string[]): Promise<Plan> {
  const nodes: Plan['nodes'] = [];
  for (let first = 0; first < identities.length; first += pageSize) {
    const filter = filterOf({}, identities.slice(first, first + pageSize));
    const part = ifCurrent(await fetchPlan(api, filter));
    if (part.revisionChanged || part.revision !== site.revision)
      throw new HttpError(409, 'the profiles changed during the plan; try again');
    nodes.push(...part.nodes);
  }
  return { ...site, nodes };
}

/** Returns a plan without nodes. @throws HttpError if the edited profiles are invalid */
async function currentSite(api: ProvisionerApi): Promise<Plan> {
  const plan = await fetchPlan(api, noPlannedNodes);
  if (planObstacle(plan) !== '') throw new HttpError(409, planObstacle(plan));
  return plan;
}

async function start(
  api: ProvisionerApi,
  name: OperationName,
  identities: string[],
  { batchSize, maxFailures }: Pace,
  plan: Plan | undefined,
): Promise<Notice> {
  if (identities.length === 0) throw new HttpError(409, `none of the nodes can be ${operations[name].done}`);
  const fingerprints = new Map(plan?.nodes.map(({ identity, fingerprint }) => [identity, fingerprint]));
  const request = StartRolloutRequest.create({
    operation: operations[name].wire,
    identities,
    batchSize,
    maxFailures,
    named: false,
    ...(name === 'update' &&
      plan && {
        revision: plan.revision,
        fingerprints: identities.map((identity) => fingerprints.get(identity) ?? ''),
      }),
  });
  const rollout = await startRollout(api, request).catch(warnIfUnanswered);
  return {
    message: `Started a rollout for ${counted(identities.length, 'node')}`,
    rollout: rollout?.id ?? '',
  };
}
