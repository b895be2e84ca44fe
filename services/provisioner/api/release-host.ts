// ReleaseHost handler: removes a host record. The release completes even if the caller cancels.

import { z } from 'zod';
import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import type {
  ReleaseHostRequest,
  ReleaseHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { CallContext } from '../../../shared/grpc/server/handler.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { identityArgument } from './identity-argument.js';

const requestSchema = z.object({ identity: identityArgument });

/** @throws RpcError */
export async function releaseHost(
  control: Pick<OperatorControl, 'release'>,
  request: ReleaseHostRequest,
  context: CallContext,
): Promise<ReleaseHostResponse> {
  const { identity } = parseRequest(requestSchema, request);
  const { previous, run } = await withRpcErrors(() => control.release(identity));
  const fields = { identity, state: previous, by: callerOf(context), ...(run && { run_id: run.runId }) };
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
