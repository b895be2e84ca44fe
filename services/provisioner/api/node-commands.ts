// Handlers for the operator's commands for one node: provision, reprovision, restart, shutdown and release.

import { z } from 'zod';
import type { RestartNodeRequest } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import type {
  ProvisionHostRequest,
  ProvisionHostResponse,
  ReleaseHostRequest,
  ReleaseHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { CallContext } from '../../../shared/grpc/server/handler.js';
import type { StopAction } from '../model/event.js';
import type { OperatorControl } from '../operator/operator-control.js';
import type { StopResult } from '../operator/stop-node.js';
import { identityArgument, parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { toHost } from './convert-host.js';

const releaseSchema = z.object({ identity: identityArgument });
const stopSchema = releaseSchema.extend({ address: z.string() });
const provisionSchema = stopSchema.extend({ force: z.boolean() });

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

/** Handles ReprovisionHost, RestartNode and ShutdownNode, whose requests have the same fields. @throws RpcError */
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

/** The release completes even if the caller cancels. @throws RpcError */
export async function releaseHost(
  control: Pick<OperatorControl, 'release'>,
  request: ReleaseHostRequest,
  context: CallContext,
): Promise<ReleaseHostResponse> {
  const { identity } = parseRequest(releaseSchema, request);
  const by = callerOf(context);
  const { previous, run } = await withRpcErrors(() => control.release(identity, by));
  const fields = { identity, state: previous, by, ...(run && { run_id: run.runId }) };
  context.log.info({ event: 'release_requested', ...fields }, 'host released by an operator');
  const outcome = run && (await abortable(run.outcome, context.signal));
  return {
    previousState: HostState[previous],
    runId: run?.runId ?? '',
    outcome: Outcome[outcome ?? 'UNSPECIFIED'],
  };
}

/** Waits for `work`, or rejects with the signal's reason if the signal is aborted first. */
function abortable<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
