// Lists the roles that may call each provisioner RPC.

import type { AccessTable } from '../../../shared/grpc/server/access.js';

const readers = ['viewer', 'operator'] as const;
const operators = ['operator'] as const;

/** slipway.provisioner.v1.ProvisionerService. */
export const provisionerAccess: AccessTable = {
  GetStatus: readers,
  ListHosts: readers,
  GetHost: readers,
  Pause: operators,
  Resume: operators,
  ProvisionHost: operators,
  ReprovisionHost: operators,
  ReleaseHost: operators,
  TestHelper: operators,
};

/** slipway.provisioner.v1.FleetService. */
export const fleetAccess: AccessTable = {
  ListNodeRecords: readers,
  GetFleetTotals: readers,
  RestartNode: operators,
  ShutdownNode: operators,
};

/** slipway.provisioner.v1.ProvisioningEventService. */
export const eventsAccess: AccessTable = { WatchEvents: readers, ListEvents: readers };

/** slipway.provisioner.v1.WebhookService. */
export const webhookAccess: AccessTable = {
  ListWebhooks: readers,
  TestWebhook: operators,
  SkipWebhookEvent: operators,
};

/** slipway.provisioner.v1.PeerService. */
export const peerAccess: AccessTable = { Forward: ['provisioner'] };
