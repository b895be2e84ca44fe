// Handlers for the operator's commands for one node: provision, reprovision, restart, shutdown, release and hook output.

import * as z from 'zod';
import { type Clock, raceAbort } from '../../../shared/async/clock.ts';
import type {
  CancelUpdateRequest,
  CancelUpdateResponse,
  GetHookOutputRequest,
  GetHookOutputResponse,
  RestartNodeRequest,
  UpdateNodeRequest,
  UpdateNodeResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type {
  ProvisionHostRequest,
  ProvisionHostResponse,
  ReleaseHostRequest,
  ReleaseHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import type { StopAction } from '../model/event.ts';
import { maxDeferralMs } from '../model/outcome.ts';
import type { OperatorControl } from '../operator/operator-control.ts';
import type { StopResult } from '../operator/stop-node.ts';
import { defaultUpdateWaitMs, type Updater } from '../updates/updater.ts';
import { fingerprintArgument, identityArgument, parseRequest } from './arguments.ts';
import { callerOf, noRevisionError, withRpcErrors } from './control-status.ts';
import { toHost } from './convert-host.ts';

const identitySchema = z.object({ identity: identityArgument });
const addressSchema = identitySchema.extend({ address: z.string() });
const stopSchema = addressSchema.extend({ ifBootId: z.string().optional(), force: z.boolean().optional() });
const provisionSchema = addressSchema.extend({ force: z.boolean() });

const cancelSchema = identitySchema.extend({ runId: z.string() });
const updateSchema = identitySchema.extend({
  force: z.boolean(),
  revision: z.string().regex(/^[\w-]{0,64}$/, 'is not a revision of the profiles'),
  wait: z.number().min(0, 'must not be negative').max(maxDeferralMs, 'must be at most a day'),
  fingerprint: fingerprintArgument.optional(),
  allowRemoval: z.boolean().optional(),
  rollout: z.guid().optional(),
});

const stopMessages: Readonly<Record<StopAction, string>> = {
  REPROVISION: 'node returned to provisioning mode by an operator',
  RESTART: 'restart requested by an operator',
  SHUTDOWN: 'shutdown requested by an operator',
};

/** @throws RpcError */
export async function provisionHost(
  control: Pick<OperatorControl, 'provision'>,
  request: ProvisionHostRequest,
  context: CallContext,
): Promise<ProvisionHostResponse> {
  const command = { ...parseRequest(provisionSchema, request), by: callerOf(context) };
  const { identity, by, address, force } = command;
  const host = await withRpcErrors(() => control.provision(command, context.signal));
  const fields = { identity, by, ...(address !== '' && { address }), ...(force && { force }) };
  context.log.info({ event: 'provision_requested', ...fields }, 'provisioning requested by an operator');
  return { host: host && toHost(host) };
}

/** Handles ReprovisionHost, RestartNode and ShutdownNode. @throws RpcError */
export async function stopNode(
  control: Pick<OperatorControl, 'stop'>,
  action: StopAction,
  request: RestartNodeRequest,
  context: CallContext,
): Promise<StopResult> {
  const command = { ...parseRequest(stopSchema, request), by: callerOf(context) };
  const { identity, by, address } = command;
  const result = await withRpcErrors(() => control.stop(action, command, context.signal));
  const fields = { identity, run_id: result.runId, by, ...(address !== '' && { address }) };
  context.log.info({ event: `${action.toLowerCase()}_requested`, ...fields }, stopMessages[action]);
  return result;
}

export interface UpdateNodeOptions {
  readonly updater: Pick<Updater, 'request' | 'cancel'>;
  readonly profiles: Pick<ProfileSource, 'awaitReload' | 'current'> | undefined;
  readonly clock: Clock;
}

/** @throws RpcError */
export async function updateNode(
  { updater, profiles, clock }: UpdateNodeOptions,
  request: UpdateNodeRequest,
  context: CallContext,
): Promise<UpdateNodeResponse> {
  const waitMs = request.wait === undefined ? defaultUpdateWaitMs : fromDuration(request.wait);
  const { identity, wait, ...options } = parseRequest(updateSchema, { ...request, wait: waitMs });
  // An update often follows an edit within a second, and each member reloads the profiles at its own moment.
  await profiles?.awaitReload();
  if (profiles?.current.whyNone) throw noRevisionError(`update ${identity}`, profiles.current.whyNone);
  const update = { by: callerOf(context), ...options, deadline: Math.round(clock.now() + wait) };
  return { runId: await withRpcErrors(() => updater.request(identity, update)) };
}

/** @throws RpcError */
export async function cancelUpdate(
  { updater }: UpdateNodeOptions,
  request: CancelUpdateRequest,
  context: CallContext,
): Promise<CancelUpdateResponse> {
  const { identity, runId } = parseRequest(cancelSchema, request);
  return { cancelled: await updater.cancel(identity, runId, callerOf(context)) };
}

/** @throws RpcError */
export async function getHookOutput(
  control: Pick<OperatorControl, 'hookOutput'>,
  request: GetHookOutputRequest,
  context: CallContext,
): Promise<GetHookOutputResponse> {
  const { identity } = parseRequest(identitySchema, request);
  return {
    output: await withRpcErrors(() => control.hookOutput(identity, callerOf(context), context.signal)),
  };
}

/** The release completes even if the caller cancels. @throws RpcError */
export async function releaseHost(
  control: Pick<OperatorControl, 'release'>,
  request: ReleaseHostRequest,
  context: CallContext,
): Promise<ReleaseHostResponse> {
  const { identity } = parseRequest(identitySchema, request);
  const by = callerOf(context);
  const { previous, run } = await withRpcErrors(() => control.release(identity, by));
  const fields = { identity, state: previous, by, ...(run && { run_id: run.runId }) };
  context.log.info({ event: 'release_requested', ...fields }, 'host released by an operator');
  const outcome = run && (await raceAbort(run.outcome, context.signal));
  return {
    previousState: HostState[previous],
    runId: run?.runId ?? '',
    outcome: Outcome[outcome ?? 'UNSPECIFIED'],
  };
}
