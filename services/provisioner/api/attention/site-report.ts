// Makes the calls of `slipway status` to this provisioner's own API, so that both see the same site.

import type { SiteReport } from '../../../../shared/attention/attention.ts';
import { ChangeServiceService } from '../../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { FleetServiceService } from '../../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { ProvisionerServiceService } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RolloutServiceService } from '../../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { WebhookServiceService } from '../../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import type { ServedService } from '../../../../shared/grpc/server/server.ts';
import { callOwnApi } from '../cluster/local-method.ts';

/**
 * Returns a report that lacks each list of the fleet whose call has failed. The handlers log their failures.
 *
 * @param services the services with the cluster's routing
 * @throws RpcError if the status or the webhooks are unavailable
 */
export async function readSiteReport(
  services: readonly ServedService[],
  isPublishing: boolean,
): Promise<SiteReport> {
  const call = callOwnApi(services, 'provisioner');
  const omit = () => undefined;
  const [status, webhooks, health, pending, rollouts, changes] = await Promise.all([
    call(ProvisionerServiceService.getStatus, {}),
    call(WebhookServiceService.listWebhooks, {}),
    call(FleetServiceService.getFleetHealth, { filter: undefined }).catch(omit),
    call(IdentityServiceService.listPendingMachines, {}).catch(omit),
    call(RolloutServiceService.listRollouts, {}).catch(omit),
    isPublishing ? call(ChangeServiceService.listChanges, {}).catch(omit) : { changes: [] },
  ]);
  return { status, webhooks, health, pending, rollouts, changes };
}
