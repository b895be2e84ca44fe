// Discovery's three listeners: the gRPC port for nodes, the gRPC port for consumers, and the monitor port.

import { BindingServiceService } from '../../../shared/gen/slipway/discovery/v1/bindings.ts';
import { CaStatementServiceService } from '../../../shared/gen/slipway/discovery/v1/ca_statements.ts';
import {
  CallHomeServiceService,
  NodeTunnelServiceService,
} from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import { NodeRegistryServiceService } from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import type { Tls } from '../../../shared/grpc/server/load-tls.ts';
import {
  type RunningServer,
  type ServedService,
  type StartServerOptions,
  startServer,
} from '../../../shared/grpc/server/server.ts';
import { anchoredServerCredentials } from '../../../shared/grpc/server/server-credentials.ts';
import { unmapIp } from '../../../shared/net/addresses.ts';
import { refusalService } from '../../../shared/refusals/refusal-service.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Metrics } from '../../../shared/telemetry/metrics.ts';
import { type Monitor, type Readiness, startMonitor } from '../../../shared/telemetry/monitor.ts';
import type { DiscoveryConfig } from '../config.ts';
import type { Dependencies, Discovery } from '../discovery.ts';
import type { Files } from '../files.ts';
import { LiveProvisioners } from '../registry/provisioners.ts';
import { originOf } from '../reports/source-rates.ts';
import {
  bindingAccess,
  callHomeAccess,
  caStatementAccess,
  discoveryAccess,
  registryAccess,
  tunnelAccess,
} from './access.ts';
import { bindingService } from './binding-service.ts';
import { caStatementService } from './ca-statement-service.ts';
import { callHomeService } from './call-home-service.ts';
import { discoveryService, discoveryServiceDefinition } from './discovery-service.ts';
import { type RegistryServiceOptions, registryService } from './registry-service.ts';
import { tunnelService } from './tunnel-service.ts';

export type Addresses = Readonly<Record<'nodes' | 'consumers' | 'monitor', string>>;

// Reports are small, so larger messages are rejected unread.
/** A report, or any other request to `listen_nodes`. @limit discovery `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. */
const maxMessageBytes = 65_536;

// Nodes in one process, or behind one proxy, share a connection.
/** The concurrent calls on one connection to `listen_nodes`. @limit discovery The client queues further calls. */
const maxStreamsPerConnection = 256;

// Node connections are normally brief. At this limit, lingering ones are closed to admit new ones. The idle
// timeout is not enough, because a connection with an open call is never idle.
/** The connections of anonymous peers to `listen_nodes`. @limit discovery [Eviction](#quotas). */
const maxConnections = 1024;

// Enough for about 3,000 concurrent reports.
/** The memory for the calls of anonymous peers on `listen_nodes`. @limit discovery [Eviction](#quotas). */
const maxCallBytes = 64 << 20;

// A reply that is not being read holds up to 1 MiB.
/**
 * The concurrent calls of GetCaStatements, which also count towards `max_reports_per_source`.
 * @limit discovery `RESOURCE_EXHAUSTED`, `CALLS_LIMIT`. The node retries.
 */
const maxStatementCalls = 128;

// A watch that is not being read holds its buffer.
/** The concurrent calls of WatchNodes. @limit discovery `RESOURCE_EXHAUSTED`, `WATCHES_LIMIT`. */
const maxWatches = 256;

// A call that is not being read holds up to a page of 1 MiB.
/**
 * The concurrent calls of ListNodes, and separately of Discover.
 * @limit discovery `RESOURCE_EXHAUSTED`, `CALLS_LIMIT`.
 */
const maxListCalls = 128;

const consumerLimits = {
  WatchNodes: { maxCalls: maxWatches, reason: 'WATCHES_LIMIT' },
  ListNodes: { maxCalls: maxListCalls },
  Discover: { maxCalls: maxListCalls },
  AcknowledgeCheckIns: { maxRequestBytes: maxMessageBytes },
} as const;

const idleTimeoutMs = 60_000;

// Heartbeats find a dead stream, and TCP keepalive finds a dead connection with any other call, such as a health watch.
// It starts after a heartbeat was due, so that a live stream never carries it.
/**
 * Silence on a connection to `listen_nodes`, in addition to `heartbeat_interval`.
 * @limit discovery TCP keepalive starts, and closes the connection if it gets no answer. With unacknowledged data, the
 * kernel's retransmission timeout applies instead.
 */
const tcpKeepaliveMarginMs = 15_000;

/**
 * The range of the adaptive limit on node connections that await their first response. High network latency needs
 * a high limit, because a handshake takes three round trips. A busy CPU needs a low one, because handshakes that
 * become ready in the same event-loop iteration delay all other work.
 */
const concurrencyRange = { min: 48, max: 256 } as const;

/** The part of the shutdown grace period that is reserved for closing cleanly. */
const reserveMs = 500;

export class Listeners {
  readonly #config: DiscoveryConfig;
  readonly #tls: Tls | undefined;
  readonly #metrics: Metrics;
  readonly #log: Logger;
  readonly #servers: RunningServer[] = [];
  #monitor: Monitor | undefined;
  #serving = false;

  /** @param tls if undefined, connections are neither encrypted nor authorised */
  constructor(config: DiscoveryConfig, tls: Tls | undefined, metrics: Metrics, log: Logger) {
    this.#config = config;
    this.#tls = tls;
    this.#metrics = metrics;
    this.#log = log;
    tls?.files.onExpiryChange(() => this.#updateHealth());
  }

  /** @throws ListenError; listeners that were already open stay open */
  async open(discovery: Discovery, { clock }: Pick<Dependencies, 'clock'>, files: Files): Promise<void> {
    const log = this.#log;
    const { registry, events, cycles, intake, trust, switchboard } = discovery;
    const { listen, listen_nodes, interval, monitor_host, monitor_port } = this.#config;
    if (monitor_port !== 0) {
      const ready = () => this.#readiness();
      this.#monitor = await startMonitor({
        host: monitor_host,
        port: monitor_port,
        metrics: this.#metrics,
        ready,
        log,
      });
    }
    const consumers = discoveryService({
      clock,
      log,
      registry,
      isWaiting: (lease) => switchboard.isWaiting(lease),
      snapshotSource: {
        live: () => switchboard.offered(registry.live()),
        provisionedEvents: () => registry.provisionedEvents(),
      },
      events,
      cycles,
      intervalMs: interval,
      authenticator: this.#tls?.authenticator,
    });
    const reports: RegistryServiceOptions = {
      intake,
      trust,
      holderOf: (identity) => registry.leaseOf(identity),
      log,
      accepted: (report, peerIp) => discovery.accepted(report, peerIp),
      refused: (...refusal) => discovery.refused(...refusal),
    };
    const streams = callHomeService({
      ...reports,
      switchboard,
      registry,
      heartbeatMs: this.#config.heartbeat_interval,
      clock,
      markAuthenticated: (connection) => this.#servers[1]?.markAuthenticated(connection),
    });
    const tls = this.#tls;
    const revoked = { keys: tls?.revoked.published, tokens: files.tokens?.revocations.stored };
    await this.#serve(
      listen,
      [
        {
          definition: discoveryServiceDefinition,
          implementation: consumers,
          access: discoveryAccess,
          limits: consumerLimits,
        },
        {
          definition: BindingServiceService,
          implementation: bindingService(
            (binding) => discovery.bind(binding),
            revoked,
            new LiveProvisioners(clock),
            files,
            log,
          ),
          access: bindingAccess,
          limits: {
            SendHeartbeat: { maxRequestBytes: 32 << 10 },
            SetBindings: { maxRequestBytes: 128 << 10 },
            AddRevokedKeys: { maxRequestBytes: 2 << 20 },
            AddRevokedTokens: { maxRequestBytes: 2 << 20 },
          },
        },
        refusalService(discovery.recentRefusals, log),
        {
          definition: NodeTunnelServiceService,
          implementation: tunnelService(
            { switchboard, registry: discovery.registry, config: this.#config },
            log,
            clock,
          ),
          access: tunnelAccess,
          limits: {
            OpenTunnel: { maxRequestBytes: maxMessageBytes },
            ReleaseStream: { maxRequestBytes: maxMessageBytes },
            CallInNodes: { maxRequestBytes: maxMessageBytes },
          },
        },
      ],
      tls && { credentials: tls.serverCredentials, authenticator: tls.authenticator },
    );
    await this.#serve(
      listen_nodes,
      [
        {
          definition: NodeRegistryServiceService,
          implementation: registryService(reports),
          access: registryAccess,
        },
        { definition: CallHomeServiceService, implementation: streams, access: callHomeAccess },
        {
          definition: CaStatementServiceService,
          implementation: caStatementService(files, intake, clock, log),
          access: caStatementAccess,
          limits: { GetCaStatements: { maxCalls: maxStatementCalls } },
        },
      ],
      {
        ...(tls && { credentials: anchoredServerCredentials(tls.files) }),
        options: {
          'grpc.max_receive_message_length': maxMessageBytes,
          'grpc.max_concurrent_streams': maxStreamsPerConnection,
          'grpc.max_connection_idle_ms': idleTimeoutMs,
        },
        tcpKeepaliveMs: this.#config.heartbeat_interval + tcpKeepaliveMarginMs,
        quotas: {
          anonymous: { connections: maxConnections, bytes: maxCallBytes },
          authenticated: streamQuota(this.#config),
        },
        onHandshakeFailure: (failure) => discovery.handshakeFailed(failure),
        acceptQueue: {
          concurrency: concurrencyRange,
          sourceOf: ({ remoteAddress = '' }) => originOf(unmapIp(remoteAddress)),
          onShed: () => discovery.recordShed(),
        },
      },
    );
    // The CA may have expired too, and a node learns its renewal from a new handshake.
    tls?.files.onExpiryChange(() => {
      if (tls.files.expiryMessage === undefined) this.#servers[1]?.disconnect(() => true);
    });
  }

  /** A listener that is not open has an empty address. */
  get addresses(): Addresses {
    const [consumers, nodes] = this.#servers;
    return {
      nodes: nodes?.address ?? '',
      consumers: consumers?.address ?? '',
      monitor: this.#monitor?.address ?? '',
    };
  }

  /** Sets gRPC health and readiness. Both are negative regardless if the certificate has expired. */
  setServing(serving: boolean): void {
    this.#serving = serving;
    this.#updateHealth();
  }

  /** Ends streams, lets unary calls finish within the grace period, and closes the listeners. */
  async close(graceMs: number): Promise<void> {
    const leftMs = Math.max(graceMs - reserveMs, 0);
    await Promise.all(this.#servers.map((server) => server.stop(leftMs)));
    await this.#monitor?.close();
  }

  #readiness(): Readiness {
    const why = this.#serving ? this.#tls?.files.expiryMessage : 'discovery is starting or stopping';
    return why === undefined ? { ready: true, warning: this.#tls?.files.warning } : { ready: false, why };
  }

  #updateHealth(): void {
    const { ready } = this.#readiness();
    for (const server of this.#servers) server.setServing(ready);
  }

  async #serve(
    listen: string,
    services: readonly ServedService[],
    options: Partial<StartServerOptions> = {},
  ): Promise<void> {
    const server = await startServer({
      listen,
      services,
      log: this.#log,
      serving: false,
      ...options,
    });
    this.#servers.push(server);
  }
}

/** Has room for every held stream with a message in transit, and for connections whose stream has just ended. */
function streamQuota({ max_streams, max_keep_open_streams }: DiscoveryConfig) {
  const connections = max_streams + max_keep_open_streams + maxConnections;
  return { connections, bytes: maxCallBytes + connections * maxMessageBytes };
}
