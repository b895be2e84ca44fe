// Implements slipway.provisioner.v1.PlanService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import {
  type PlanNodesRequest,
  type PlanNodesResponse,
  type PlanServiceServer,
  PlanServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { PeerSettings } from '../cluster/peer-settings.ts';
import { maxReloadWaitMs } from '../content/profiles/profile-source.ts';
import type { Planner } from '../updates/plan/planner.ts';
import { identityPageToken, pageSizeArgument, parseRequest } from './arguments.ts';
import { noRevisionError } from './control-status.ts';
import { planTimeoutMs, toWirePlan } from './convert-plan.ts';
import { nodeFilterArgument, selectionFailure } from './node-filter-argument.ts';
import { served } from './rpcs.ts';

const schema = z.object({
  filter: nodeFilterArgument,
  pageSize: pageSizeArgument,
  pageToken: identityPageToken('PlanNodes'),
});

/** Creates the plan service. */
export function planService(
  planner: Pick<Planner, 'page'>,
  peers: Pick<PeerSettings, 'differingMembers'>,
  log: Logger,
): ServedService {
  const planNodes: PlanServiceServer['planNodes'] = (call, callback) =>
    unary(log, async (request: PlanNodesRequest, { signal }): Promise<PlanNodesResponse> => {
      const { filter, pageSize: limit, pageToken: after } = parseRequest(schema, request);
      const { allowRemoval, force, reuseAssessments } = request;
      const timeoutMs = planTimeoutMs(call);
      const page = await planner
        .page({ filter, after, limit, timeoutMs, allowRemoval, force, reuseAssessments }, signal)
        .catch((cause: unknown) => {
          signal.throwIfAborted();
          throw selectionFailure('compute the plan', cause);
        });
      if (page.whyNoRevision !== undefined) throw noRevisionError('plan', page.whyNoRevision);
      // This member has now reloaded a recent edit, and the others get the same time for that.
      if (after === '')
        refuseIfAny(
          await peers.differingMembers('profiles', Math.min(maxReloadWaitMs, planTimeoutMs(call) / 2)),
        );
      return toWirePlan(page, filter);
    })(call, callback);
  return served(PlanServiceService, { planNodes });
}

/** Each node is updated by its owner, so one member's plan would be wrong for the nodes of the others. */
function refuseIfAny(differing: readonly string[]): void {
  if (differing.length === 0) return;
  const message = `cannot plan: the cluster's members have different profiles (${differing.join(', ')} and the one that answered); give all members the same profiles, templates, data, secrets and digest key`;
  throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'PROFILES_DIFFER' });
}
