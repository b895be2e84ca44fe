// Helpers for tests of shared/grpc: a real server on a free port and its clients, stopped after the test.

import {
  credentials,
  type ServerCredentials,
  type ServerOptions,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import {
  NodeDiscoveryServiceClient,
  type NodeDiscoveryServiceServer,
  NodeDiscoveryServiceService,
  type WatchNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  NodeAgentServiceClient,
  type NodeAgentServiceServer,
  NodeAgentServiceService,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { unimplemented } from '../../shared/grpc/server/handler.ts';
import { type RunningServer, type ServedService, startServer } from '../../shared/grpc/server/server.ts';
import { type Logger, silentLogger } from '../../shared/telemetry/logger.ts';

export interface TestServer {
  readonly server: RunningServer;
  readonly agent: NodeAgentServiceClient;
  readonly discovery: NodeDiscoveryServiceClient;
}

export interface TestServerOptions {
  readonly agent?: Partial<NodeAgentServiceServer>;
  readonly discovery?: Partial<NodeDiscoveryServiceServer>;
  readonly listen?: string;
  readonly log?: Logger;
  readonly options?: ServerOptions;
  /** Server credentials. The returned clients always use plaintext. */
  readonly credentials?: ServerCredentials;
}

/** Serves the node and discovery contracts on one port. RPCs without a handler are unimplemented. */
export async function startTestServer(options: TestServerOptions = {}): Promise<TestServer> {
  const server = await startServer({
    listen: options.listen ?? '127.0.0.1:0',
    log: options.log ?? silentLogger(),
    services: [
      open(NodeAgentServiceService, agentServing(options.agent)),
      open(NodeDiscoveryServiceService, discoveryServing(options.discovery)),
    ],
    options: options.options ?? {},
    ...(options.credentials && { credentials: options.credentials }),
  });
  const insecure = credentials.createInsecure();
  const agent = new NodeAgentServiceClient(server.address, insecure, serviceChannelOptions);
  const discovery = new NodeDiscoveryServiceClient(server.address, insecure, serviceChannelOptions);
  onTestFinished(async () => {
    agent.close();
    discovery.close();
    await server.stop(0);
  });
  return { server, agent, discovery };
}

/** Returns a service whose RPCs need no authentication. */
export function open(
  definition: ServiceDefinition,
  implementation: UntypedServiceImplementation,
): ServedService {
  const names = Object.values(definition).map(({ path }) => path.slice(path.lastIndexOf('/') + 1));
  return { definition, implementation, access: Object.fromEntries(names.map((name) => [name, 'OPEN'])) };
}

export function agentServing(given: Partial<NodeAgentServiceServer> = {}): NodeAgentServiceServer {
  return {
    identify: unimplemented('Identify'),
    getJwt: unimplemented('GetJwt'),
    generateEd25519Key: unimplemented('GenerateEd25519Key'),
    getInventory: unimplemented('GetInventory'),
    generateCsr: unimplemented('GenerateCsr'),
    prepareCertificates: unimplemented('PrepareCertificates'),
    updateRelease: unimplemented('UpdateRelease'),
    configure: unimplemented('Configure'),
    restart: unimplemented('Restart'),
    shutdown: unimplemented('Shutdown'),
    reprovision: unimplemented('Reprovision'),
    getRunStatus: unimplemented('GetRunStatus'),
    ...given,
  };
}

function discoveryServing(given: Partial<NodeDiscoveryServiceServer> = {}): NodeDiscoveryServiceServer {
  return {
    watchNodes: unimplemented('WatchNodes'),
    listNodes: unimplemented('ListNodes'),
    discover: unimplemented('Discover'),
    acknowledgeCheckIns: unimplemented('AcknowledgeCheckIns'),
    ...given,
  };
}

/** Creates a watch message that carries a number. */
export function numbered(number: number, padding = 0): WatchNodesResponse {
  const position = { epoch: 'x'.repeat(padding), revision: BigInt(number) };
  return { message: { $case: 'synced', value: { position, interval: undefined } } };
}

/** Returns the number that was passed to {@link numbered}. */
export function numberOf(response: WatchNodesResponse): number {
  return response.message?.$case === 'synced' ? Number(response.message.value.position?.revision ?? -1) : -1;
}

/** Waits until `read()` stays the same for 20 round trips. */
export async function untilStable(read: () => number, roundTrip: () => Promise<unknown>): Promise<void> {
  for (let seen = -1; seen !== read();) {
    seen = read();
    for (let trip = 0; trip < 20; trip++) await roundTrip();
  }
}
