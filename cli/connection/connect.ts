// Opens a gRPC client for the duration of one command.

import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import { NodeDiscoveryServiceClient } from '../../shared/gen/slipway/discovery/v1/discovery.js';
import { RefusalServiceClient } from '../../shared/gen/slipway/discovery/v1/refusals.js';
import { ProvisioningEventServiceClient } from '../../shared/gen/slipway/provisioner/v1/events.js';
import { FleetServiceClient } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { ProvisionerServiceClient } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { callUnary, type UnaryMethod } from '../../shared/grpc/client/call.js';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.js';
import { RpcError } from '../../shared/grpc/errors.js';
import type { Terminal } from '../terminal.js';
import { toCommandError } from './failure.js';
import type { Identity } from './identity.js';
import { type ConnectionOptions, type Peer, resolveTarget, type Target } from './options.js';

export interface Connection<Client> {
  readonly client: Client;
  readonly target: Target;
  /** Makes a unary call with the `--timeout` deadline. Throws CommandError if it fails. */
  call<Req, Res>(method: UnaryMethod<Req, Res>, request: Req): Promise<Res>;
}

/** A TestHelper response contains the helper's input (up to 4 MiB) and its reply (up to 32 MiB). */
const channelOptions: ChannelOptions = {
  ...serviceChannelOptions,
  'grpc.max_receive_message_length': 40 << 20,
};

type Use<Client, T> = (connection: Connection<Client>) => Promise<T>;

type ClientClass<Client> = new (
  address: string,
  credentials: ChannelCredentials,
  options: ChannelOptions,
) => Client;

/** Calls `use` with a ProvisionerService connection, then closes it. */
export function withProvisioner<T>(
  options: ConnectionOptions,
  terminal: Pick<Terminal, 'env' | 'err'>,
  use: Use<ProvisionerServiceClient, T>,
): Promise<T> {
  return withClient(ProvisionerServiceClient, 'provisioner', options, terminal, use);
}

/** Calls `use` with a FleetService connection, then closes it. */
export function withFleet<T>(
  options: ConnectionOptions,
  terminal: Terminal,
  use: Use<FleetServiceClient, T>,
): Promise<T> {
  return withClient(FleetServiceClient, 'provisioner', options, terminal, use);
}

/** Calls `use` with a ProvisioningEventService connection, then closes it. */
export function withEvents<T>(
  options: ConnectionOptions,
  terminal: Terminal,
  use: Use<ProvisioningEventServiceClient, T>,
): Promise<T> {
  return withClient(ProvisioningEventServiceClient, 'provisioner', options, terminal, use);
}

/** Calls `use` with a NodeDiscoveryService connection, then closes it. */
export function withDiscovery<T>(
  options: ConnectionOptions,
  terminal: Terminal,
  use: Use<NodeDiscoveryServiceClient, T>,
): Promise<T> {
  return withClient(NodeDiscoveryServiceClient, 'discovery', options, terminal, use);
}

/** Calls `use` with a RefusalService connection to either service, then closes it. */
export function withRefusals<T>(
  peer: Peer,
  options: ConnectionOptions,
  terminal: Terminal,
  use: Use<RefusalServiceClient, T>,
): Promise<T> {
  return withClient(RefusalServiceClient, peer, options, terminal, use);
}

async function withClient<Client extends { close(): void }, T>(
  Class: ClientClass<Client>,
  peer: Peer,
  options: ConnectionOptions,
  terminal: Pick<Terminal, 'env' | 'err'>,
  use: Use<Client, T>,
): Promise<T> {
  const target = resolveTarget(peer, options, terminal);
  const identity = await identityFor(target, terminal);
  const client = new Class(target.addresses[0] ?? '', identity.credentials, channelOptions);
  const call: Connection<Client>['call'] = (method, request) =>
    callUnary(method.bind(client) as typeof method, request, { timeoutMs: target.timeoutMs }).catch(
      (error: unknown) => {
        throw error instanceof RpcError ? toCommandError(error, target) : error;
      },
    );
  try {
    return await use({ client, target, call });
  } finally {
    client.close();
    identity.close();
  }
}

/** Imports the certificate code only if TLS is used, because it dominates the startup time. */
async function identityFor(target: Target, terminal: Pick<Terminal, 'err'>): Promise<Identity> {
  const { tls, peer } = target;
  if (tls === undefined) return { credentials: credentials.createInsecure(), close: () => {} };
  return (await import('./identity.js')).openIdentity(tls, peer, terminal);
}
