// Helpers for discovery tests: the real service, minimal agents and clients. All are stopped after the test.

import { connect, createServer } from 'node:net';
import {
  type ChannelCredentials,
  type ClientReadableStream,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { createApp, type DiscoveryApp } from '../../services/discovery/app.ts';
import { discoverySchema } from '../../services/discovery/config.ts';
import type { Dependencies } from '../../services/discovery/discovery.ts';
import {
  NodeDiscoveryServiceClient,
  NodeEventType,
  type WatchNodesRequest,
  type WatchNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  NodeRegistryServiceClient,
  NodeReport,
  type ReportResponse,
  ReportType,
} from '../../shared/gen/slipway/discovery/v1/registry.ts';
import { type IdentifyResponse, NodeAgentServiceService } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { unary, unimplemented } from '../../shared/grpc/server/handler.ts';
import { type RunningServer, startServer } from '../../shared/grpc/server/server.ts';
import { fixedServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { newBootId } from '../../shared/model/identity.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { type Logger, silentLogger } from '../../shared/telemetry/logger.ts';
import type { TestCertificate } from '../support/certificates.ts';
import { signed } from './discovery-site.ts';
import { open } from './grpc-support.ts';

const loopback = { trust_advertised_host: true, node_networks: ['127.0.0.0/8'] } as const;

/** Starts discovery on free loopback ports and allows loopback nodes. `settings` override the defaults. */
export async function startDiscovery(
  settings: Readonly<Record<string, unknown>> = {},
  log: Logger = silentLogger(),
  overrides: Partial<Dependencies> = {},
): Promise<DiscoveryApp> {
  const config = discoverySchema.parse({
    listen: '127.0.0.1:0',
    listen_nodes: '127.0.0.1:0',
    monitor_host: '127.0.0.1',
    monitor_port: 0,
    tls: { mode: 'insecure' },
    shutdown_grace: '5s',
    ...loopback,
    ...settings,
  });
  const app = await createApp(config, log, overrides);
  onTestFinished(() => app.stop());
  return app;
}

/** @param channel plaintext by default */
export function registryClient(
  app: DiscoveryApp,
  channel: ChannelCredentials = credentials.createInsecure(),
): NodeRegistryServiceClient {
  const client = new NodeRegistryServiceClient(app.addresses.nodes, channel, serviceChannelOptions);
  onTestFinished(() => client.close());
  return client;
}

/** @param channel plaintext by default */
export function discoveryClient(
  app: DiscoveryApp,
  channel: ChannelCredentials = credentials.createInsecure(),
): NodeDiscoveryServiceClient {
  const client = new NodeDiscoveryServiceClient(app.addresses.consumers, channel, serviceChannelOptions);
  onTestFinished(() => client.close());
  return client;
}

/** The credentials that a node sends with its reports. */
export interface NodeCredentials {
  /** The boot certificate, whose key signs the reports. */
  readonly certificate?: TestCertificate | undefined;
  /** The provisioning token. */
  readonly token?: string | undefined;
}

/** Sends the reports of one boot of a node. */
export class Reporter {
  bootId = newBootId();
  readonly identity: string;
  readonly port: number;
  readonly host: string;
  sequence = 0n;
  nodeCredentials: NodeCredentials;
  readonly #client: NodeRegistryServiceClient;

  constructor(
    client: NodeRegistryServiceClient,
    identity: string,
    port: number,
    host = '127.0.0.1',
    nodeCredentials: NodeCredentials = {},
  ) {
    this.#client = client;
    this.nodeCredentials = nodeCredentials;
    this.identity = identity;
    this.port = port;
    this.host = host;
  }

  /** @throws RpcError */
  report(type: keyof typeof ReportType, over: Partial<NodeReport> = {}): Promise<ReportResponse> {
    return this.send(
      NodeReport.encode({
        eventId: newBootId(),
        type: ReportType[type],
        identity: this.identity,
        component: '',
        version: '1.0.0',
        time: new Date(),
        bootId: this.bootId,
        sequence: ++this.sequence,
        port: this.port,
        host: this.host,
        labels: {},
        runId: '',
        configurationDigest: Buffer.of(),
        ...over,
      }).finish(),
    );
  }

  /** Sends arbitrary bytes as a report. @throws RpcError */
  send(report: Uint8Array): Promise<ReportResponse> {
    const { certificate, token } = this.nodeCredentials;
    const metadata = new Metadata();
    if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
    const request = signed(Buffer.from(report), certificate);
    return callUnary(this.#client.report.bind(this.#client), request, { timeoutMs: 120_000, metadata });
  }
}

/** Returns the bytes of the next report without sending it. */
export async function captureReport(
  node: Reporter,
  type: keyof typeof ReportType = 'STARTUP',
): Promise<Uint8Array> {
  let bytes: Uint8Array = Buffer.of();
  const send = node.send.bind(node);
  node.send = async (report) => {
    bytes = report;
    return { leaseTtl: undefined, nextReportIn: undefined };
  };
  await node.report(type);
  node.send = send;
  return bytes;
}

/** Starts a TCP proxy that connects to `target` from the loopback address `from`. Returns the proxy's address. */
export async function startRelay(target: string, from: string): Promise<string> {
  const { host, port } = parseHostPort(target);
  const server = createServer((inbound) => {
    const outbound = connect({ host, port, localAddress: from });
    inbound.pipe(outbound).pipe(inbound);
    for (const socket of [inbound, outbound]) {
      socket.on('error', () => {});
      socket.on('close', () => {
        inbound.destroy();
        outbound.destroy();
      });
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const address = server.address();
  return `127.0.0.1:${typeof address === 'object' && address !== null ? address.port : 0}`;
}

/** Starts an agent that implements only Identify. It uses TLS if given a certificate. */
export async function startAgent(
  describe: () => Pick<IdentifyResponse, 'identity' | 'bootId'> & Partial<IdentifyResponse>,
  listen = '127.0.0.1:0',
  certificate?: TestCertificate,
): Promise<RunningServer> {
  const missing = unimplemented('this');
  const server = await startServer({
    listen,
    log: silentLogger(),
    ...(certificate && {
      credentials: fixedServerCredentials(certificate.certificatePem, certificate.keyPem),
    }),
    services: [
      open(NodeAgentServiceService, {
        identify: unary(silentLogger(), () => ({
          challenge: Buffer.alloc(32),
          provisioning: true,
          version: '1.0.0',
          features: undefined,
          ...describe(),
        })),
        getJwt: missing,
        generateEd25519Key: missing,
        getInventory: missing,
        generateCsr: missing,
        prepareCertificates: missing,
        updateRelease: missing,
        configure: missing,
        restart: missing,
        shutdown: missing,
        reprovision: missing,
        getRunStatus: missing,
      }),
    ],
  });
  onTestFinished(() => server.stop(0));
  return server;
}

/** Returns a port that accepts connections and never responds. */
export async function startBlackHole(connected: () => void = () => {}): Promise<number> {
  const server = createServer(connected);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

/** An open WatchNodes stream and its messages. */
export class Watch {
  readonly received: WatchNodesResponse[] = [];
  /** One string per message: `TYPE identity address`, or `SYNCED`. */
  readonly summaries: string[] = [];
  readonly ended: Promise<ServiceError | undefined>;
  readonly #stream: ClientReadableStream<WatchNodesResponse>;
  #wake: () => void = () => {};

  constructor(client: NodeDiscoveryServiceClient, request: Partial<WatchNodesRequest> = {}) {
    this.#stream = client.watchNodes({ resume: undefined, filter: undefined, ...request });
    this.#stream.on('data', (message: WatchNodesResponse) => {
      this.received.push(message);
      this.summaries.push(describeMessage(message));
      this.#wake();
    });
    this.ended = new Promise((resolve) => {
      this.#stream.on('error', (error: ServiceError) => resolve(error));
      this.#stream.on('end', () => resolve(undefined));
    });
    onTestFinished(() => this.#stream.cancel());
  }

  cancel(): void {
    this.#stream.cancel();
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** Waits until the summaries meet the condition. Only the test timeout limits the wait. */
  async until(condition: (summaries: readonly string[]) => boolean): Promise<readonly string[]> {
    while (!condition(this.summaries)) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.summaries;
  }

  /** Waits until `count` messages have arrived. */
  async count(count: number): Promise<void> {
    while (this.received.length < count) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Waits until the snapshot or replay is complete. */
  synced(): Promise<readonly string[]> {
    return this.until((summaries) => summaries.includes('SYNCED'));
  }
}

function describeMessage({ message }: WatchNodesResponse): string {
  if (message?.$case !== 'event') return 'SYNCED';
  const { type, node } = message.value;
  const name = Object.entries(NodeEventType).find(([, value]) => value === type)?.[0];
  return `${name} ${node?.identity} ${node?.address}`;
}
