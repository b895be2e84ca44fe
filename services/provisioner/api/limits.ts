// Limits the concurrent calls to the provisioner's RPCs.

import type { LimitTable } from '../../../shared/grpc/server/call-limits.js';

/** Each watch buffers up to about 100 kB while its subscriber is not reading. */
export const maxWatches = 1000;

/** A reply that is not being read holds up to 1 MiB. */
const paged = { maxCalls: 128 } as const;

/** Each call may dial a node and wait for it. */
const dialling = { maxCalls: 256, maxRequestBytes: 64 << 10 } as const;

/** slipway.provisioner.v1.ProvisionerService. */
export const provisionerLimits: LimitTable = {
  ListHosts: paged,
  ProvisionHost: dialling,
  ReprovisionHost: dialling,
};

/** slipway.provisioner.v1.FleetService. */
export const fleetLimits: LimitTable = {
  ListNodeRecords: paged,
  GetFleetTotals: paged,
  RestartNode: dialling,
  ShutdownNode: dialling,
};

/** slipway.provisioner.v1.ProvisioningEventService. */
export const eventsLimits: LimitTable = {
  WatchEvents: { maxCalls: maxWatches, reason: 'WATCHES_LIMIT' },
  ListEvents: paged,
};

/** slipway.provisioner.v1.WebhookService. Each test opens a connection to a receiver. */
export const webhookLimits: LimitTable = { ListWebhooks: paged, TestWebhook: { maxCalls: 16 } };

/** slipway.provisioner.v1.PeerService. The member that forwards a call has applied that RPC's own limits. */
export const peerLimits: LimitTable = { Forward: { maxCalls: 1024, maxRequestBytes: 128 << 10 } };
