// Starts the gRPC listeners for the nodes. Either each node has its own port, or all share one listener and
// the dialled loopback address selects the node. With TLS, each connection uses the certificate of its node's
// current boot and is closed shortly after that boot ends.

import type { Socket } from 'node:net';
import type { ServerCredentials } from '@grpc/grpc-js';
import { hookOutputService } from '../../../shared/agent/api/hook-output-service.ts';
import { releaseService } from '../../../shared/agent/api/release-service.ts';
import {
  agentLimits,
  createNodeAgentApi,
  maxRequestBytes,
  provisionerOnlyAccess,
} from '../../../shared/agent/api/service.ts';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import { NodeAgentServiceService } from '../../../shared/gen/slipway/node/v1/node.ts';
import type { Authenticator } from '../../../shared/grpc/server/access.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import { type RunningServer, type ServedService, startServer } from '../../../shared/grpc/server/server.ts';
import { formatHostPort, parseHostPort, unmapIp } from '../../../shared/net/addresses.ts';
import type { Quota } from '../../../shared/net/connection-limiter.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { SwarmCallHome } from '../boot/call-home.ts';
import type { Effect, FaultedRpc } from '../faults/fault.ts';
import type { FaultInjector, FaultTarget } from '../faults/injection.ts';
import { DeadConnections } from '../personas/dead-connections.ts';
import type { ConnectionHandling } from '../personas/persona.ts';
import { loopbackHost, loopbackIndex } from '../swarm/names.ts';
import { agentAccess } from './access.ts';
import { createDispatcher, type DispatcherOptions } from './dispatcher.ts';
import { GarbledReplies } from './garbled.ts';

/** SINGLE: one node at any address. LOOPBACK: one address per node. PORTS: one port per node. */
export type Addressing = 'SINGLE' | 'LOOPBACK' | 'PORTS';

export interface ListenersOptions {
  readonly addressing: Addressing;
  /** A host:port. With PORTS, the port is the first of a consecutive range, or 0 to pick free ports. */
  readonly listen: string;
  readonly nodes: number;
  /** If set, no port is opened. Tunnels select their node as with LOOPBACK addressing, which must be set. */
  readonly callHome?: SwarmCallHome | undefined;
  /** Returns a node's agent, or undefined if the node is down. */
  readonly agentOf: (index: number) => ServedAgent | undefined;
  readonly tls: boolean;
  /** If set, callers need the provisioner's certificate. */
  readonly authenticator?: Authenticator | undefined;
  /** SiteCaService, which is served only with an authenticator. */
  readonly siteCa: ServedService;
  /** If true, the services of a managed node are served too. */
  readonly managed?: boolean | undefined;
  /** Returns a node's TLS credentials, or undefined if the node is down. */
  readonly credentialsOf: (index: number) => ServerCredentials | undefined;
  readonly injector: FaultInjector;
  /** Returns the fault effects for a call to a node. Called exactly once per call. */
  readonly selectEffects: (index: number, rpc: FaultedRpc) => readonly Effect[];
  /** Returns how a node handles connections. */
  readonly connectionHandlingOf: (index: number) => ConnectionHandling;
  readonly crash: (index: number) => void;
  readonly reboot: (index: number) => void;
  readonly onCall: DispatcherOptions['onCall'];
  readonly onProofRefused: DispatcherOptions['onProofRefused'];
  readonly log: Logger;
}

export interface Listeners {
  /** The address of the first listener. */
  readonly address: string;
  portOf(index: number): number;
  /** Serves a node's tunnel. */
  accept(index: number, socket: Socket): void;
  /** Cuts a node's open connections and its call-home stream. */
  disconnect(index: number): void;
  /** Closes the connections that use these credentials, after a grace period for running calls. */
  release(credentials: ServerCredentials): void;
  stop(graceMs: number): Promise<void>;
}

/** How long calls may continue after their boot has ended. */
const callGraceMs = 1_000;

/** How many listeners are opened concurrently. */
const listenBatchSize = 64;

/**
 * Starts the listeners. If one fails, closes the others.
 *
 * @throws ListenError
 */
export async function startListeners(options: ListenersOptions): Promise<Listeners> {
  const dead = new DeadConnections();
  const servers =
    options.addressing === 'PORTS' ? await listenOnPorts(options, dead) : [await listenOnOne(options, dead)];
  const nodeAt = options.addressing === 'LOOPBACK' ? loopbackIndex : undefined;
  const [first] = servers;
  if (first === undefined) throw new Error('cannot start listeners for zero nodes');
  return {
    address: first.address,
    portOf: (index) => (servers[index] ?? first).port,
    // The server selects the node by this address, as it does for a dialled connection.
    accept: (index, socket) => first.accept(Object.assign(socket, { localAddress: loopbackHost(index) })),
    disconnect: (index) => {
      options.callHome?.cut(index);
      const isOpenTo = (socket: Socket) => nodeAt === undefined || nodeAt(localHostOf(socket)) === index;
      (servers[index] ?? first).disconnect(isOpenTo);
    },
    release: (credentials) => {
      for (const server of servers) server.release(credentials, callGraceMs);
    },
    stop: async (graceMs) => {
      dead.close();
      await Promise.all(servers.map((server) => server.stop(graceMs)));
    },
  };
}

/** Maps a dialled host to a node index. Returns undefined if no node has that address. */
type NodeAt = (host: string) => number | undefined;

function listenOnOne(options: ListenersOptions, dead: DeadConnections): Promise<RunningServer> {
  const nodeAt: NodeAt = options.addressing === 'SINGLE' ? () => 0 : loopbackIndex;
  return serve(options, dead, options.callHome ? undefined : options.listen, nodeAt, options.log);
}

async function listenOnPorts(options: ListenersOptions, dead: DeadConnections): Promise<RunningServer[]> {
  const { host, port } = parseHostPort(options.listen);
  // Avoids one log line for each of possibly thousands of listeners.
  const log = options.log.child({}, { level: 'warn' });
  const servers: RunningServer[] = [];
  try {
    for (let next = 0; next < options.nodes; next += listenBatchSize) {
      const count = Math.min(listenBatchSize, options.nodes - next);
      const opened = await Promise.allSettled(
        Array.from({ length: count }, (_, offset) => {
          const index = next + offset;
          const listen = formatHostPort(host, port === 0 ? 0 : port + index);
          return serve(options, dead, listen, () => index, log);
        }),
      );
      for (const result of opened) if (result.status === 'fulfilled') servers.push(result.value);
      for (const result of opened) if (result.status === 'rejected') throw result.reason;
    }
  } catch (error) {
    await Promise.all(servers.map((server) => server.stop(0)));
    throw error;
  }
  return servers;
}

async function serve(
  options: ListenersOptions,
  dead: DeadConnections,
  listen: string | undefined,
  nodeAt: NodeAt,
  log: Logger,
): Promise<RunningServer> {
  const { agentOf, credentialsOf, tls, callHome, authenticator } = options;
  const quota = quotaFor(options.addressing === 'LOOPBACK' ? options.nodes : 1);
  const hostOf = (authority: string) => {
    if (callHome === undefined) return authority.slice(0, authority.lastIndexOf(':'));
    const index = callHome.nodeOf(authority);
    return index === undefined ? '' : loopbackHost(index);
  };
  const agentAt = (authority: string) => forHost(hostOf(authority), agentOf);
  const credentialsFor = (socket: Socket) => forHost(localHostOf(socket), credentialsOf);
  const garbled = new GarbledReplies();
  const garble = (reply: object) => garbled.add(reply);
  const server: RunningServer = await startServer({
    listen,
    // Discovery dials the source address of a report, which may have travelled over IPv6.
    dualStack: options.addressing !== 'LOOPBACK',
    services: [
      {
        definition: garbled.wrap(NodeAgentServiceService),
        implementation: createNodeAgentApi(
          createDispatcher({ ...options, agentAt, targetOf, garble }),
          options.log,
        ),
        access: authenticator ? provisionerOnlyAccess : agentAccess,
        limits: agentLimits,
      },
      ...(authenticator ? [options.siteCa] : []),
      ...(options.managed ? managedServices(agentAt, options.log) : []),
    ],
    ...(tls && { credentialsFor }),
    ...(authenticator && { authenticator }),
    intercept: (socket) =>
      dead.intercept(socket, forHost(localHostOf(socket), options.connectionHandlingOf) ?? 'SERVED'),
    log,
    quotas: { anonymous: quota, authenticated: quota },
    options: { 'grpc.max_receive_message_length': maxRequestBytes },
  });
  return server;

  /** Matches the node as well as the peer, because one peer port can be connected to several nodes. */
  function targetOf(authority: string, peer: string): FaultTarget {
    const host = hostOf(authority);
    const isCallSocket = (socket: Socket) =>
      peerOf(socket) === peer && nodeAt(localHostOf(socket)) === nodeAt(host);
    return {
      selectEffects: (rpc) => forHost(host, (index) => options.selectEffects(index, rpc)) ?? [],
      reset: () => (callHome ? forHost(host, (index) => callHome.cut(index)) : server.reset(isCallSocket)),
      crash: () => forHost(host, options.crash),
      reboot: () => forHost(host, options.reboot),
    };
  }

  function forHost<T>(host: string, get: (index: number) => T | undefined): T | undefined {
    const index = nodeAt(host);
    return index === undefined ? undefined : get(index);
  }
}

/** A mock node has every release at once, and has no hooks whose output it could withhold. */
function managedServices(agentAt: DispatcherOptions['agentAt'], log: Logger): ServedService[] {
  const agentFor = ({ authority }: CallContext) => agentAt(authority);
  const downloads = { download: () => undefined };
  return [
    releaseService({ agentFor, management: () => downloads, log }),
    hookOutputService({ agentFor, readOutput: () => '', log }),
  ];
}

/** Allows a few connections for each node of a listener, and up to 64 requests of the largest size. */
function quotaFor(nodes: number): Quota {
  return { connections: 256 + 4 * nodes, bytes: Math.min(3 + nodes, 64) * maxRequestBytes };
}

/** Returns the local IP address of a connection. */
function localHostOf({ localAddress = '' }: Socket): string {
  return unmapIp(localAddress);
}

/** Returns the remote host:port in the format of a call's peer. */
function peerOf({ remoteAddress = '', remotePort = 0 }: Socket): string {
  return formatHostPort(unmapIp(remoteAddress), remotePort);
}
