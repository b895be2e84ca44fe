// The dashboard's only access to the provisioner. All services share one transport.

import type { Method } from '../../client/transport.js';
import { RefusalServiceService } from '../../shared/gen/slipway/discovery/v1/refusals.js';
import { ProvisioningEventServiceService } from '../../shared/gen/slipway/provisioner/v1/events.js';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { IdentityServiceService } from '../../shared/gen/slipway/provisioner/v1/identity.js';
import { InspectionServiceService } from '../../shared/gen/slipway/provisioner/v1/inspection.js';
import { PlanServiceService } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import type { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { RolloutServiceService } from '../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { WebhookServiceService } from '../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { listChanges, resolveId } from '../connection/changes.js';
import { type Connection, withProvisioner } from '../connection/connect.js';
import { extraTimeoutMs } from '../connection/extra.js';
import type { ConnectionOptions, Target } from '../connection/options.js';
import { watch } from '../connection/watch.js';
import type { Terminal } from '../terminal.js';

/** One function for each RPC that the dashboard uses. They reject with a CommandError. */
export type ProvisionerApi = ReturnType<typeof apiOf>;

/** Calls that contact a node, a helper or a receiver get at least this long, as in `slipway provision`. */
const nodeCallTimeoutMs = 60_000;

/** Calls `use` with the API, then cancels the calls in progress and closes the connection. */
export function withApi<T>(
  options: ConnectionOptions,
  terminal: Pick<Terminal, 'env' | 'err'>,
  use: (api: ProvisionerApi, target: Target) => Promise<T>,
): Promise<T> {
  return withProvisioner(options, terminal, (connection) => use(apiOf(connection), connection.target));
}

function apiOf(connection: Connection<ProvisionerServiceService>) {
  const { client, target, call } = connection;
  const rpc =
    <Req, Res>(method: Method<Req, Res>, defaultTimeoutMs?: number) =>
    (request: Req, timeoutMs = defaultTimeoutMs): Promise<Res> =>
      call(method, request, timeoutMs);
  const nodeTimeoutMs = Math.max(target.timeoutMs, nodeCallTimeoutMs);
  return {
    address: () => connection.transport.address,
    getStatus: rpc(client.getStatus),
    getHost: rpc(client.getHost),
    pause: rpc(client.pause),
    resume: rpc(client.resume),
    provisionHost: rpc(client.provisionHost, nodeTimeoutMs),
    reprovisionHost: rpc(client.reprovisionHost, nodeTimeoutMs),
    getFleetTotals: rpc(FleetServiceService.getFleetTotals),
    getFleetHealth: rpc(FleetServiceService.getFleetHealth),
    listNodeRecords: rpc(FleetServiceService.listNodeRecords),
    getDelivery: rpc(InspectionServiceService.getDelivery),
    listIdentities: rpc(IdentityServiceService.listIdentities),
    listPendingMachines: rpc(IdentityServiceService.listPendingMachines),
    approveIdentity: rpc(IdentityServiceService.approveIdentity),
    retireIdentity: rpc(IdentityServiceService.retireIdentity),
    forgetIdentity: rpc(IdentityServiceService.forgetIdentity, nodeTimeoutMs),
    openEnrolment: rpc(IdentityServiceService.openEnrolment),
    planNodes: rpc(PlanServiceService.planNodes, nodeTimeoutMs),
    startRollout: rpc(RolloutServiceService.startRollout, nodeTimeoutMs),
    uploadRollout: rpc(RolloutServiceService.uploadRollout, nodeTimeoutMs),
    getRollout: rpc(RolloutServiceService.getRollout),
    listRollouts: rpc(RolloutServiceService.listRollouts),
    stopRollout: rpc(RolloutServiceService.stopRollout),
    resumeRollout: rpc(RolloutServiceService.resumeRollout),
    resolveId: (id: string) => resolveId(connection, id),
    listChanges: (timeoutMs?: number) => listChanges(connection, timeoutMs),
    testWebhook: rpc(WebhookServiceService.testWebhook, nodeTimeoutMs),
    listRefusals: rpc(RefusalServiceService.listRefusals),
    listWebhooks: rpc(WebhookServiceService.listWebhooks, extraTimeoutMs),
    listEvents: rpc(ProvisioningEventServiceService.listEvents),
    watchEvents: (options: Parameters<typeof watch>[1]) => watch(connection, options),
  };
}
