// The dashboard's only access to the provisioner. All services share one transport.

import type { Method } from '../../client/transport.ts';
import { RefusalServiceService } from '../../shared/gen/slipway/discovery/v1/refusals.ts';
import { ProvisioningEventServiceService } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../shared/gen/slipway/provisioner/v1/identity.ts';
import { InspectionServiceService } from '../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { PlanServiceService } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import type { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RolloutServiceService } from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { WebhookServiceService } from '../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { listChanges, resolveId } from '../connection/changes.ts';
import { type Connection, withProvisioner } from '../connection/connect.ts';
import { extraTimeoutMs } from '../connection/extra.ts';
import type { ConnectionOptions, Target } from '../connection/options.ts';
import { watch } from '../connection/watch.ts';
import type { Terminal } from '../terminal.ts';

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
