// ProvisionHost handler: queues a host for a run at an operator's request.

import { z } from 'zod';
import type {
  ProvisionHostRequest,
  ProvisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { CallContext } from '../../../shared/grpc/server/handler.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { toHost } from './convert-host.js';
import { identityArgument } from './identity-argument.js';

const requestSchema = z.object({ identity: identityArgument, address: z.string(), force: z.boolean() });

/** @throws RpcError */
export async function provisionHost(
  control: Pick<OperatorControl, 'provision'>,
  request: ProvisionHostRequest,
  context: CallContext,
): Promise<ProvisionHostResponse> {
  const command = parseRequest(requestSchema, request);
  const { identity, address, force } = command;
  const host = await withRpcErrors(() => control.provision(command, context.signal));
  const fields = {
    identity,
    by: callerOf(context),
    ...(address !== '' && { address }),
    ...(force && { force }),
  };
  context.log.info({ event: 'provision_requested', ...fields }, 'provisioning requested by an operator');
  return { host: host && toHost(host) };
}
