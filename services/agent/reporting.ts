// Connects the agent's boots to discovery: by single reports, or by a stream if the node calls home.

import type { Socket } from 'node:net';
import { CallHomeClient } from '../../shared/agent/call-home/call-home-client.ts';
import { CallHomeRegistry } from '../../shared/agent/call-home/call-home-registry.ts';
import { connectThrough } from '../../shared/agent/call-home/connect-proxy.ts';
import type { BootCertificate } from '../../shared/agent/reports/boot-certificate.ts';
import { RegistryClient } from '../../shared/agent/reports/registry-client.ts';
import type { Registry } from '../../shared/agent/reports/report.ts';
import { ReportFailureLog } from '../../shared/agent/reports/report-failure-log.ts';
import type { CaRecovery } from '../../shared/agent/site-ca/recovery.ts';
import type { Clock } from '../../shared/async/clock.ts';
import { systemRandom } from '../../shared/async/random.ts';
import { type RegistryAnchor, registryCredentials } from '../../shared/grpc/client/service-credentials.ts';
import type { RpcError } from '../../shared/grpc/errors.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { Secret } from '../../shared/trust/secret.ts';
import type { AgentConfig } from './config.ts';
import { type LastReport, reportFailure } from './control/status.ts';
import { FailoverRegistry } from './failover-registry.ts';

export interface ReportingOptions {
  readonly config: AgentConfig;
  /** The host:port of each discovery service. */
  readonly addresses: readonly string[];
  readonly anchor: RegistryAnchor;
  readonly recovery: CaRecovery;
  readonly token: Secret | undefined;
  /** Passes a tunnel to the agent's gRPC server. A tunnel has no other destination. */
  readonly accept: (socket: Socket) => void;
  /** Called only if the node does not call home. */
  readonly onSourceIp?: (ip: string) => void;
  readonly clock: Clock;
  readonly log: Logger;
}

export class Reporting {
  readonly #options: ReportingOptions;
  readonly #direct: { readonly address: string; readonly client: RegistryClient }[] = [];
  readonly #callHome: CallHomeClient[] = [];
  #lastReport: LastReport | undefined;
  #stream: CallHomeRegistry | undefined;

  constructor(options: ReportingOptions) {
    this.#options = options;
    const { config, anchor, recovery, clock, log } = options;
    const { proxy } = config;
    for (const address of options.addresses) {
      const failures = new ReportFailureLog(clock, (message) =>
        log.warn({ event: 'report_failed', discovery: address }, message),
      );
      const credentials = registryCredentials(
        anchor,
        clock,
        proxy && ((socket) => connectThrough(socket, proxy, address, clock)),
      );
      const onFailure = (error: RpcError) => {
        failures.record(error);
        void recovery.reportFailed(error);
      };
      const common = { address, credentials, lingerMs: 0, clock, onFailure };
      if (config.call_home)
        this.#callHome.push(
          new CallHomeClient({ ...common, proxyAddress: proxy?.address, streamsPerConnection: 1 }),
        );
      else
        this.#direct.push({
          address,
          client: new RegistryClient({ ...common, onSourceIp: options.onSourceIp }),
        });
    }
  }

  get lastReport(): LastReport | undefined {
    return this.#lastReport;
  }

  /** Whether discovery holds the node's stream. Undefined if the node does not call home. */
  get isStreamOpen(): boolean | undefined {
    return this.#options.config.call_home ? (this.#stream?.isConnected ?? false) : undefined;
  }

  /** Returns the registry for a new boot. */
  forBoot(certificate: BootCertificate): Registry {
    const { config, token, accept, clock } = this.#options;
    if (!config.call_home) {
      return new FailoverRegistry(
        this.#direct.map(({ address, client }) => ({
          address,
          registry: client.forBoot({ certificate, token }),
        })),
        (attempt) => this.#record(attempt),
      );
    }
    this.#stream = new CallHomeRegistry({
      clients: this.#callHome,
      certificate,
      token,
      keepOpen: config.call_home_keep_open,
      onTunnel: (socket) => accept(socket.asSocket()),
      onAttempt: ({ discovery, type, error }) =>
        this.#record({
          discovery,
          type,
          time: new Date(clock.now()).toISOString(),
          ...(error !== undefined && reportFailure(error)),
        }),
      clock,
      random: systemRandom,
    });
    return this.#stream;
  }

  close(): void {
    for (const { client } of this.#direct) client.close();
    for (const client of this.#callHome) client.close();
  }

  #record(attempt: LastReport): void {
    const last = this.#lastReport;
    if (attempt.error === undefined && (last === undefined || last.error !== undefined)) {
      this.#options.log.info(
        { event: 'discovery_reached', discovery: attempt.discovery },
        'reported to discovery',
      );
    }
    this.#lastReport = attempt;
  }
}
