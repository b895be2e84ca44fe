// Starts a gRPC server with health, reflection, access control, connection limits and graceful shutdown.

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import {
  Server,
  ServerCredentials,
  type ServerOptions,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { type Clock, systemClock, waitAtMost } from '../../async/clock.ts';
import { formatHostPort, parseHostPort } from '../../net/addresses.ts';
import {
  ConnectionLimiter,
  type Endpoints,
  type OnEvict,
  type Quotas,
} from '../../net/connection-limiter.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { ThrottledWarning } from '../../telemetry/throttled-warning.ts';
import { roles } from '../../tls/roles.ts';
import { AcceptQueue, type AcceptQueueOptions } from './accept-queue.ts';
import { AccessByPath, type AccessTable, type Authenticator } from './access.ts';
import { AuthorisedStreams } from './authorised-streams.ts';
import { CallLimits, type LimitTable } from './call-limits.ts';
import { drainBacklogInto } from './drain-backlog.ts';
import { type HandshakeFailure, HandshakeWatcher } from './handshake-watcher.ts';
import { Health } from './health.ts';
import { Injectors } from './injectors.ts';
import { beforeEachStream } from './library-hooks.ts';
import { openListener } from './listener.ts';
import { dropLongDeadline } from './long-deadline.ts';
import { OpenCalls } from './open-calls.ts';
import { serviceName } from './service-name.ts';

export interface ServedService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  /** The access rule for each RPC. Enforced only if the server has an authenticator. */
  readonly access: AccessTable;
  /** Limits for individual RPCs. */
  readonly limits?: LimitTable;
}

export interface StartServerOptions {
  /** `host:port`, with IPv6 in brackets. Port 0 selects a free port. Undefined opens no port. */
  readonly listen: string | undefined;
  /** Makes 0.0.0.0 accept IPv6 too. */
  readonly dualStack?: boolean;
  readonly services: readonly ServedService[];
  /** Defaults to plaintext. */
  readonly credentials?: ServerCredentials;
  /** Determines callers' roles. Without it, all RPCs are open. With it, health checks remain open. */
  readonly authenticator?: Authenticator;
  /**
   * Selects credentials per connection, overriding `credentials`. Returning undefined closes the connection.
   */
  readonly credentialsFor?: (socket: Socket) => ServerCredentials | undefined;
  /**
   * Receives each connection before anything is read from it.
   *
   * @returns true to take ownership of the socket, which the server then ignores
   */
  readonly intercept?: (socket: Socket) => boolean;
  readonly log: Logger;
  /** Enables server reflection. Default true. */
  readonly reflection?: boolean;
  /** The initial health status. Default true. */
  readonly serving?: boolean;
  /** Overrides for {@link defaultServerOptions}. */
  readonly options?: ServerOptions;
  /** Replaces the HTTP/2 pings, which also go to busy connections. The kernel probes a connection after this much silence. */
  readonly tcpKeepaliveMs?: number;
  readonly clock?: Clock;
  /**
   * Limits on connections and on the memory that their calls hold. A connection is anonymous until it presents a
   * certificate with a role. Without an authenticator, anonymous peers get the default for authenticated ones.
   */
  readonly quotas?: Partial<Quotas>;
  /** Admission control for bursts of connections. Without it, every connection is admitted immediately. */
  readonly acceptQueue?: Omit<AcceptQueueOptions<Socket>, 'clock'>;
  /** Called for each connection that sends data but ends before its first request. */
  readonly onHandshakeFailure?: (failure: HandshakeFailure) => void;
}

export interface RunningServer {
  /** The configured host and the bound port. Empty, with port 0, if the server opened none. */
  readonly address: string;
  readonly port: number;
  /** Serves a connection that did not arrive at the server's port, such as a tunnel. */
  accept(socket: Socket): void;
  /** Sets the health status of the server and all of its services. */
  setServing(serving: boolean): void;
  /**
   * Releases credentials returned by `credentialsFor`. Their connections have `graceMs` to finish their
   * calls.
   */
  release(credentials: ServerCredentials, graceMs: number): void;
  /** Moves a peer that proved its identity in a call to the authenticated quota, and out of the accept queue. */
  markAuthenticated(connection: Endpoints): void;
  /** Sends a TCP reset on the matching connections. Their open calls get no response. */
  reset(matches: (socket: Socket) => boolean): void;
  /** Closes the matching connections, even if they have open calls. */
  disconnect(matches: (socket: Socket) => boolean): void;
  /**
   * Stops gracefully. Health becomes NOT_SERVING, new calls are rejected and streams end with UNAVAILABLE.
   * Unary calls are aborted after `graceMs`. Idempotent, and never rejects.
   */
  stop(graceMs: number): Promise<void>;
}

// Each stream costs about 10 kB, and unauthenticated peers can open health streams.
/** The concurrent calls on one connection to a service's `listen`. @limit grpc The client queues further calls. */
const maxCallsPerConnection = 100;

/**
 * A request, before and after decompression, unless its RPC or listener has another limit.
 * @limit grpc `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`.
 */
const defaultRequestBytes = 4 << 20;

export const defaultServerOptions: Readonly<ServerOptions> = Object.freeze({
  'grpc.keepalive_time_ms': 20_000,
  'grpc.keepalive_timeout_ms': 10_000,
  'grpc.max_concurrent_streams': maxCallsPerConnection,
  'grpc.max_receive_message_length': defaultRequestBytes,
  // Must stay enabled. Otherwise grpc-js does not track its sessions, and forceShutdown leaves them open.
  'grpc.enable_channelz': 1,
});

/** Quotas identify connections by their addresses, which tunnels lack. A stream limits its own tunnels. */
const noQuotas: Pick<ConnectionLimiter, 'add' | 'markAuthenticated' | 'accountOf'> = {
  add: () => {},
  markAuthenticated: () => {},
  accountOf: () => ({ charge: () => true }),
};

/** The connections of anonymous peers to a service's `listen`. @limit grpc [Eviction](#quotas). */
const maxAnonymousConnections = 256;
/** The memory for the calls of anonymous peers on a service's `listen`. @limit grpc [Eviction](#quotas). */
const maxAnonymousBytes = 16 << 20;
/**
 * The connections to a service's `listen` of peers with a role, or of all peers without TLS.
 * @limit grpc [Eviction](#quotas).
 */
const maxAuthenticatedConnections = 4096;
/**
 * The memory for the calls on a service's `listen` of peers with a role, or of all peers without TLS.
 * @limit grpc [Eviction](#quotas).
 */
const maxAuthenticatedBytes = 128 << 20;

const defaultQuotas: Quotas = {
  anonymous: { connections: maxAnonymousConnections, bytes: maxAnonymousBytes },
  authenticated: { connections: maxAuthenticatedConnections, bytes: maxAuthenticatedBytes },
};

/** Health and reflection requests hold little more than a name. */
const nameRequestLimits = {
  /** A health or reflection request. @limit grpc `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. */
  maxRequestBytes: 1024,
  /** The requests on one reflection stream. @limit grpc `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. */
  maxRequests: 1000,
} as const;

/**
 * Starts a server.
 *
 * @throws ListenError if the address is in use or not local; AddressError if it is malformed; Error if an RPC
 *   has no access rule
 */
export async function startServer(options: StartServerOptions): Promise<RunningServer> {
  // The agent has no reflection, and should not hold its library and the descriptors in memory.
  const reflection = options.reflection === false ? undefined : await import('./reflection.ts');
  const listenAt = options.listen === undefined ? undefined : parseHostPort(options.listen);
  const { services, log, clock = systemClock } = options;
  const { authenticator, tcpKeepaliveMs } = options;
  const access = new AccessByPath();
  const streams: AuthorisedStreams = new AuthorisedStreams(clock, log, (matches) =>
    injectors.disconnect(matches),
  );
  const anonymous = authenticator === undefined ? defaultQuotas.authenticated : defaultQuotas.anonymous;
  const limiter =
    listenAt === undefined
      ? noQuotas
      : new ConnectionLimiter(
          { ...defaultQuotas, anonymous, ...options.quotas },
          evictionWarning(clock, log),
        );
  const serverOptions = { ...defaultServerOptions, ...options.options };
  const limits = new CallLimits(limiter, Number(serverOptions['grpc.max_receive_message_length']), clock);
  const server = new Server({
    ...serverOptions,
    ...(tcpKeepaliveMs !== undefined && { 'grpc.keepalive_time_ms': -1 }),
    interceptors: [
      limits.interceptor,
      ...(options.options?.interceptors ?? []),
      ...(authenticator === undefined ? [] : [access.interceptor(authenticator, log, streams)]),
    ],
  });
  beforeEachStream(server, (stream, headers) => {
    dropLongDeadline(headers);
    limits.track(stream, headers);
  });
  const calls = new OpenCalls();
  const health = new Health(
    services.map(({ definition }) => serviceName(definition)),
    options.serving ?? true,
  );
  for (const { definition, implementation, access: table, limits: limitTable } of services) {
    limits.add(definition, limitTable);
    access.add(definition, table);
    server.addService(definition, calls.track(implementation));
  }
  const healthDefinition = health.addTo(server, calls);
  access.addAll(healthDefinition, 'OPEN');
  limits.add(healthDefinition, {}, nameRequestLimits);
  if (reflection !== undefined) {
    const served = [...services.map(({ definition }) => definition), healthDefinition];
    for (const definition of reflection.addReflection(server, calls, served)) {
      access.addAll(definition, roles);
      limits.add(definition, {}, nameRequestLimits);
    }
  }
  const admission = {
    add: (socket: Socket) => limiter.add(socket),
    markAuthenticated: (socket: TLSSocket) => {
      if (hasRole(socket, authenticator)) limiter.markAuthenticated(socket);
    },
  };
  const handshakes = options.onHandshakeFailure && new HandshakeWatcher(clock, options.onHandshakeFailure);
  const injectors = new Injectors(server, clock, log, streams, admission, handshakes);
  const defaultCredentials = options.credentials ?? ServerCredentials.createInsecure();
  const { credentialsFor = () => defaultCredentials } = options;
  // Fail at startup on unusable credentials, not on the first connection.
  if (options.credentialsFor === undefined) injectors.prepare(defaultCredentials);
  const admit = (socket: Socket) => {
    if (tcpKeepaliveMs !== undefined) socket.setKeepAlive(true, tcpKeepaliveMs);
    if (options.intercept?.(socket)) return;
    const credentials = credentialsFor(socket);
    if (credentials === undefined) socket.destroy();
    else injectors.inject(socket, credentials);
  };
  const acceptQueue =
    options.acceptQueue && new AcceptQueue<Socket>({ clock, ...options.acceptQueue }, admit);
  const onConnection = acceptQueue === undefined ? admit : drainBacklogInto(acceptQueue, clock);
  const listener =
    listenAt &&
    (await openListener({ ...listenAt, dualStack: options.dualStack }, onConnection, log).catch((error) => {
      server.forceShutdown();
      throw error;
    }));
  const port = listener?.port ?? 0;
  const address = listenAt === undefined ? '' : formatHostPort(listenAt.host, port);
  if (listener !== undefined) log.info({ event: 'listening', address }, 'listening');

  let stopped: Promise<void> | undefined;
  return {
    address,
    port,
    accept: (socket) => (stopped === undefined ? admit(socket) : void socket.destroy()),
    setServing: (serving) => health.setServing(serving && stopped === undefined),
    release: (credentials, graceMs) => injectors.release(credentials, graceMs),
    markAuthenticated: (connection) => {
      limiter.markAuthenticated(connection);
      const { remoteAddress, remotePort } = connection;
      acceptQueue?.release(
        (socket) => socket.remotePort === remotePort && socket.remoteAddress === remoteAddress,
      );
    },
    reset: (matches) => injectors.reset(matches),
    disconnect: (matches) => injectors.disconnect(matches),
    stop: (graceMs) => {
      stopped ??= stop(graceMs);
      return stopped;
    },
  };

  async function stop(graceMs: number): Promise<void> {
    const end = clock.monotonic() + graceMs;
    const remainingMs = () => Math.max(end - clock.monotonic(), 0);
    health.setServing(false);
    calls.stop();
    // Wait before draining, because the grpc-js keepalive drops active calls once draining starts.
    await waitAtMost(clock, remainingMs(), calls.unaryDone());
    calls.abortUnary();
    await waitAtMost(clock, Math.min(remainingMs(), streamGraceMs), calls.streamsDone());
    const closed = listener?.close() ?? Promise.resolve();
    acceptQueue?.close();
    server.tryShutdown(() => {});
    await waitAtMost(clock, Math.min(Math.max(remainingMs(), minCloseMs), maxCloseMs), closed);
    server.forceShutdown();
    injectors.close();
    log.debug({ event: 'listening_stopped', address }, 'stopped listening');
  }
}

/** Every node may hold a certificate from the site's CA, so a certificate alone does not earn the larger quota. */
function hasRole(socket: TLSSocket, authenticator: Authenticator | undefined): boolean {
  try {
    return authenticator?.rolesOf({ sslPeerCertificate: socket.getPeerCertificate() }).size !== 0;
  } catch {
    return false;
  }
}

function evictionWarning(clock: Clock, log: Logger): OnEvict {
  const warning = new ThrottledWarning(clock, (text) => log.warn({ event: 'connections_evicted' }, text));
  return (source, peers, exceeded) =>
    warning.record((count) => {
      const limit = exceeded === 'bytes' ? 'the memory limit for their calls' : 'their connection limit';
      return `closed ${count} connection(s), the last from ${source}: ${peers} peers exceeded ${limit}`;
    });
}

/** How long streams may take to end, so that a stalled reader cannot block shutdown. */
const streamGraceMs = 1000;

/** Bounds on the time that connections get to flush their last responses and close. */
const maxCloseMs = 1000;
const minCloseMs = 100;
