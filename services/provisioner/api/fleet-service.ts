// Implements slipway.provisioner.v1.FleetService.

import {
  type CancelUpdateRequest,
  type FleetServiceServer,
  FleetServiceService,
  type GetFleetTotalsRequest,
  type ListNodeRecordsRequest,
  type RestartNodeRequest,
  type ShutdownNodeRequest,
  type UpdateNodeRequest,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { cancelUpdate, stopNode, type UpdateNodeOptions, updateNode } from './node-commands.js';
import { getFleetTotals, listNodeRecords, type RecordReader } from './node-records.js';
import { served } from './rpcs.js';

export interface FleetServiceOptions extends UpdateNodeOptions {
  readonly records: RecordReader;
  readonly control: Pick<OperatorControl, 'stop'>;
  readonly log: Logger;
}

/** Creates the fleet service. */
export function fleetService({ records, control, log, ...updates }: FleetServiceOptions): ServedService {
  const stopHandler = (action: 'RESTART' | 'SHUTDOWN') =>
    unary(log, async (request: RestartNodeRequest | ShutdownNodeRequest, context: CallContext) => {
      const { runId, message, boot } = await stopNode(control, action, request, context);
      return { runId, message, bootId: boot.bootId };
    });
  const implementation: FleetServiceServer = {
    listNodeRecords: unary(log, (request: ListNodeRecordsRequest) =>
      listNodeRecords(records, request, updates.clock),
    ),
    getFleetTotals: unary(log, (request: GetFleetTotalsRequest) => getFleetTotals(records, request)),
    restartNode: stopHandler('RESTART'),
    shutdownNode: stopHandler('SHUTDOWN'),
    updateNode: unary(log, (request: UpdateNodeRequest, context: CallContext) =>
      updateNode(updates, request, context),
    ),
    cancelUpdate: unary(log, (request: CancelUpdateRequest, context: CallContext) =>
      cancelUpdate(updates, request, context),
    ),
  };
  return served(FleetServiceService, implementation);
}
