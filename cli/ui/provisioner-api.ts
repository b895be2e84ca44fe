// The dashboard's only access to the provisioner. All services share one connection.

import { setMaxListeners } from 'node:events';
import { credentials } from '@grpc/grpc-js';
import { RefusalServiceClient } from '../../shared/gen/slipway/discovery/v1/refusals.js';
import { ProvisioningEventServiceClient } from '../../shared/gen/slipway/provisioner/v1/events.js';
import { FleetServiceClient } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ProvisionerServiceClient } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { callUnary, type UnaryMethod } from '../../shared/grpc/client/call.js';
import { RpcError } from '../../shared/grpc/errors.js';
import { type Connection, withProvisioner } from '../connection/connect.js';
import { toCommandError } from '../connection/failure.js';
import type { ConnectionOptions } from '../connection/options.js';
import { type WatchOptions, watchEvents } from '../events/watch.js';
import type { Terminal } from '../terminal.js';

/** One function for each RPC that the dashboard uses. They reject with a CommandError. */
export type ProvisionerApi = ReturnType<typeof apiOf>;

/** Calls that contact a node get at least this long, as in `slipway provision`. */
const nodeCallTimeoutMs = 60_000;

/** Calls `use` with the API, then cancels the calls in progress and closes the connection. */
export function withApi<T>(
  options: ConnectionOptions,
  terminal: Pick<Terminal, 'env' | 'err'>,
  use: (api: ProvisionerApi) => Promise<T>,
): Promise<T> {
  return withProvisioner(options, terminal, (connection) => {
    const closed = new AbortController();
    setMaxListeners(0, closed.signal);
    return use(apiOf(connection, closed.signal)).finally(() => closed.abort());
  });
}

function apiOf({ client, target, call }: Connection<ProvisionerServiceClient>, signal: AbortSignal) {
  // The credentials are ignored, because the clients use the existing channel.
  const channel = [
    target.addresses[0] ?? '',
    credentials.createInsecure(),
    { channelOverride: client.getChannel() },
  ] as const;
  const events = new ProvisioningEventServiceClient(...channel);
  const fleet = new FleetServiceClient(...channel);
  const refusals = new RefusalServiceClient(...channel);
  const rpc =
    <Req, Res>(owner: object, method: UnaryMethod<Req, Res>, timeoutMs = target.timeoutMs) =>
    (request: Req): Promise<Res> =>
      callUnary(method.bind(owner) as typeof method, request, { timeoutMs, signal }).catch(
        (error: unknown) => {
          throw error instanceof RpcError ? toCommandError(error, { ...target, timeoutMs }) : error;
        },
      );
  const nodeTimeoutMs = Math.max(target.timeoutMs, nodeCallTimeoutMs);
  return {
    getStatus: rpc(client, client.getStatus),
    getHost: rpc(client, client.getHost),
    pause: rpc(client, client.pause),
    resume: rpc(client, client.resume),
    provisionHost: rpc(client, client.provisionHost, nodeTimeoutMs),
    reprovisionHost: rpc(client, client.reprovisionHost, nodeTimeoutMs),
    getFleetTotals: rpc(fleet, fleet.getFleetTotals),
    listNodeRecords: rpc(fleet, fleet.listNodeRecords),
    listRefusals: rpc(refusals, refusals.listRefusals),
    listEvents: rpc(events, events.listEvents),
    watchEvents: (watch: WatchOptions) => watchEvents({ client: events, target, call }, watch),
  };
}
