// ReprovisionHost handler: returns a configured node to provisioning mode.

import { z } from 'zod';
import type {
  ReprovisionHostRequest,
  ReprovisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { CallContext } from '../../../shared/grpc/server/handler.js';
import { toDuration } from '../../../shared/grpc/time.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { identityArgument } from './identity-argument.js';

const requestSchema = z.object({ identity: identityArgument, address: z.string() });

/** @throws RpcError */
export async function reprovisionHost(
  control: Pick<OperatorControl, 'reprovision'>,
  request: ReprovisionHostRequest,
  context: CallContext,
): Promise<ReprovisionHostResponse> {
  const { identity, address } = parseRequest(requestSchema, request);
  const { runId, message, restartingInMs } = await withRpcErrors(() =>
    control.reprovision(identity, address, context.signal),
  );
  const fields = { identity, run_id: runId, by: callerOf(context), ...(address !== '' && { address }) };
  context.log.info(
    { event: 'reprovision_requested', ...fields },
    'node returned to provisioning mode by an operator',
  );
  return {
    runId,
    message,
    restartingIn: restartingInMs === undefined ? undefined : toDuration(restartingInMs),
  };
}
