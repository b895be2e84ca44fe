// Implements slipway.provisioner.v1.FleetService.

import { status } from '@grpc/grpc-js';
import {
  type CancelUpdateRequest,
  type FleetServiceServer,
  FleetServiceService,
  type GetFleetTotalsRequest,
  type GetHookOutputRequest,
  type RestartNodeRequest,
  type ShutdownNodeRequest,
  type UpdateNodeRequest,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { Authenticator } from '../../../shared/grpc/server/access.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { OperatorControl } from '../operator/operator-control.ts';
import { describeCaller } from './control-status.ts';
import {
  cancelUpdate,
  getHookOutput,
  stopNode,
  type UpdateNodeOptions,
  updateNode,
} from './node-commands.ts';
import { getFleetHealth, getFleetTotals, listNodeRecords, type RecordSources } from './node-records.ts';
import { served } from './rpcs.ts';

export interface FleetServiceOptions extends UpdateNodeOptions, RecordSources {
  /** Undefined without TLS. */
  readonly authenticator?: Authenticator | undefined;
  readonly control: Pick<OperatorControl, 'stop' | 'hookOutput'>;
  readonly log: Logger;
}

/** Creates the fleet service. */
export function fleetService(options: FleetServiceOptions): ServedService {
  const { control, authenticator, log } = options;
  const readHandler = <Request extends GetFleetTotalsRequest, Response extends object>(
    read: (sources: RecordSources, request: Request) => Promise<Response>,
  ) =>
    unary(log, (request: Request, context: CallContext) => {
      // A viewer could otherwise read each cell by guessing it.
      if (request.filter?.data.length && !describeCaller(context, authenticator).roles.includes('operator'))
        throw new RpcError(status.PERMISSION_DENIED, 'filtering by data requires the operator role', {
          reason: 'ROLE_MISSING',
        });
      return read(options, request);
    });
  const stopHandler = (action: 'RESTART' | 'SHUTDOWN') =>
    unary(log, async (request: RestartNodeRequest | ShutdownNodeRequest, context: CallContext) => {
      const { runId, message, boot } = await stopNode(control, action, request, context);
      return { runId, message, bootId: boot.bootId };
    });
  const implementation: FleetServiceServer = {
    listNodeRecords: readHandler(listNodeRecords),
    getFleetTotals: readHandler(getFleetTotals),
    getFleetHealth: readHandler(getFleetHealth),
    restartNode: stopHandler('RESTART'),
    shutdownNode: stopHandler('SHUTDOWN'),
    updateNode: unary(log, (request: UpdateNodeRequest, context: CallContext) =>
      updateNode(options, request, context),
    ),
    cancelUpdate: unary(log, (request: CancelUpdateRequest, context: CallContext) =>
      cancelUpdate(options, request, context),
    ),
    getHookOutput: unary(log, (request: GetHookOutputRequest, context: CallContext) =>
      getHookOutput(control, request, context),
    ),
  };
  return served(FleetServiceService, implementation);
}
