// Implements slipway.provisioner.v1.FleetService.

import { z } from 'zod';
import {
  type FleetServiceServer,
  FleetServiceService,
  type GetFleetTotalsRequest,
  type ListNodeRecordsRequest,
  type RestartNodeRequest,
  type ShutdownNodeRequest,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { fleetAccess } from './access.js';
import { parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { identityArgument } from './identity-argument.js';
import { fleetLimits } from './limits.js';
import { getFleetTotals, listNodeRecords, type RecordReader } from './node-records.js';

export interface FleetServiceOptions {
  readonly records: RecordReader;
  readonly control: Pick<OperatorControl, 'restart' | 'shutdown'>;
  readonly log: Logger;
}

const nodeSchema = z.object({ identity: identityArgument, address: z.string() });

/** Creates the fleet service. */
export function fleetService({ records, control, log }: FleetServiceOptions): ServedService {
  const stopHandler = (action: 'restart' | 'shutdown') =>
    unary(log, async (request: RestartNodeRequest | ShutdownNodeRequest, context: CallContext) => {
      const { identity, address } = parseRequest(nodeSchema, request);
      const { runId, message, boot } = await withRpcErrors(() =>
        control[action](identity, address, context.signal),
      );
      const fields = { identity, run_id: runId, by: callerOf(context), ...(address !== '' && { address }) };
      context.log.info({ event: `${action}_requested`, ...fields }, `${action} requested by an operator`);
      return { runId, message, bootId: boot.bootId };
    });
  const implementation: FleetServiceServer = {
    listNodeRecords: unary(log, (request: ListNodeRecordsRequest) => listNodeRecords(records, request)),
    getFleetTotals: unary(log, (request: GetFleetTotalsRequest) => getFleetTotals(records, request)),
    restartNode: stopHandler('restart'),
    shutdownNode: stopHandler('shutdown'),
  };
  return { definition: FleetServiceService, implementation, access: fleetAccess, limits: fleetLimits };
}
