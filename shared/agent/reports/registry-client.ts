// The gRPC client that sends reports to discovery. All nodes in a process share one channel, which opens on
// demand and closes when it has been idle for `lingerMs`.

import { type ChannelCredentials, Metadata } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../async/clock.ts';
import { Semaphore } from '../../async/semaphore.ts';
import {
  NodeRegistryServiceClient,
  NodeReport,
  type ReportRequest,
  ReportType,
} from '../../gen/slipway/discovery/v1/registry.ts';
import { callUnary } from '../../grpc/client/call.ts';
import { keepaliveOptions, nodeChannelOptions } from '../../grpc/client/channel.ts';
import { RpcError } from '../../grpc/errors.ts';
import { toWireCheckIn, toWireServiceProblems } from '../../grpc/installation.ts';
import { fromDuration, toTimestamp } from '../../grpc/time.ts';
import { signReport } from '../../trust/report-envelope.ts';
import type { Secret } from '../../trust/secret.ts';
import type { BootCertificate } from './boot-certificate.ts';
import type { Registry, Report } from './report.ts';

/** The credentials with which a boot reports. */
export interface ReportCredentials {
  /** Signs the reports. Undefined without TLS. */
  readonly certificate: BootCertificate | undefined;
  /** Sent as the bearer token. */
  readonly token: Secret | undefined;
}

export interface RegistryClientOptions {
  /** The host:port of discovery's node listener. */
  readonly address: string;
  readonly credentials: ChannelCredentials;
  /** How long an idle channel stays open. With 0, it closes after each report. */
  readonly lingerMs: number;
  readonly clock: Clock;
  /** Called for each report that fails. */
  readonly onFailure: (error: RpcError) => void;
  /** Receives the IP address from which discovery has received a probe. */
  readonly onSourceIp?: ((ip: string) => void) | undefined;
}

const timeoutMs = 5_000;

/** Limits concurrent reports, so that they do not time out when many nodes start together. */
const maxConcurrentReports = 128;

const channelOptions = {
  ...nodeChannelOptions,
  ...keepaliveOptions,
  'grpc.initial_reconnect_backoff_ms': 250,
  'grpc.max_reconnect_backoff_ms': 2_000,
};

export class RegistryClient {
  readonly #options: RegistryClientOptions;
  readonly #semaphore = new Semaphore(maxConcurrentReports);
  #client: NodeRegistryServiceClient | undefined;
  #inFlight = 0;
  #idleTimer: Timer | undefined;

  constructor(options: RegistryClientOptions) {
    this.#options = options;
  }

  /** Returns a registry that sends reports with one boot's credentials. */
  forBoot(credentials: ReportCredentials): Registry {
    const metadata = new Metadata();
    if (credentials.token !== undefined)
      metadata.set('authorization', `Bearer ${credentials.token.reveal()}`);
    return {
      report: (report, signal) =>
        this.#semaphore.use(() => this.#send(reportRequest(report, credentials), metadata, signal), signal),
    };
  }

  async #send(request: ReportRequest, metadata: Metadata, signal: AbortSignal): Promise<number> {
    const client = this.#acquireClient();
    try {
      const options = { timeoutMs, metadata, signal };
      const response = await callUnary(client.report.bind(client), request, options);
      if (response.sourceIp !== undefined) this.#options.onSourceIp?.(response.sourceIp);
      return fromDuration(response.nextReportIn);
    } catch (error) {
      if (error instanceof RpcError) this.#options.onFailure(error);
      throw error;
    } finally {
      this.#releaseClient();
    }
  }

  /** Closes the channel. The next report opens a new one. */
  close(): void {
    this.#idleTimer?.cancel();
    this.#client?.close();
    this.#client = undefined;
  }

  #acquireClient(): NodeRegistryServiceClient {
    this.#inFlight++;
    this.#idleTimer?.cancel();
    this.#client ??= new NodeRegistryServiceClient(
      this.#options.address,
      this.#options.credentials,
      channelOptions,
    );
    return this.#client;
  }

  #releaseClient(): void {
    if (--this.#inFlight > 0) return;
    const { lingerMs, clock } = this.#options;
    if (lingerMs === 0) this.close();
    else this.#idleTimer = clock.setTimer(lingerMs, () => this.close());
  }
}

/** Encodes a report, and signs it if there is a certificate. */
export function reportRequest(content: Report, { certificate }: ReportCredentials): ReportRequest {
  const report = encode(content);
  if (certificate === undefined) return { report, certificate: Buffer.of(), signature: Buffer.of() };
  return { report, certificate: certificate.der, signature: signReport(report, certificate.key) };
}

function encode(report: Report): Buffer {
  const { checkIn } = report;
  const message: NodeReport = {
    eventId: report.eventId,
    type: ReportType[report.type],
    identity: report.identity,
    component: 'provision_mode_server',
    version: report.version,
    time: toTimestamp(report.time),
    bootId: report.bootId,
    sequence: BigInt(report.sequence),
    port: report.port,
    host: report.host,
    labels: report.labels ?? {},
    activationFailure: report.type === 'SHUTDOWN' ? undefined : report.activationFailure,
    nodeKey: report.nodeKey,
    enrolled: report.enrolled || undefined,
    probe: report.probe,
    checkIn: checkIn && toWireCheckIn(checkIn),
    // A check-in has them in its installation.
    serviceProblems: checkIn ? undefined : toWireServiceProblems(report.provisioned?.serviceProblems),
    runId: report.provisioned?.runId ?? '',
    configurationDigest: Buffer.from(report.provisioned?.configurationDigest ?? '', 'hex'),
  };
  return Buffer.from(NodeReport.encode(message).finish());
}
