// Pools the clients that report to discovery, with one client for each trust anchor. With TLS, a node that
// cannot verify discovery does not report, so its token never goes to an unverified peer.

import { CallHomeClient } from '../../../shared/agent/call-home/call-home-client.ts';
import { RegistryClient, type ReportCredentials } from '../../../shared/agent/reports/registry-client.ts';
import type { Registry } from '../../../shared/agent/reports/report.ts';
import { ReportFailureLog } from '../../../shared/agent/reports/report-failure-log.ts';
import type { CaRecovery } from '../../../shared/agent/site-ca/recovery.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { insecureNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { type RegistryAnchor, registryCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import type { RpcError } from '../../../shared/grpc/errors.ts';
import { hasPin } from '../../../shared/trust/ca-pin.ts';
import type { SwarmCallHome } from './call-home.ts';

export interface RegistriesOptions {
  /** The host:port of discovery's node listener. */
  readonly address: string;
  readonly tls: boolean;
  readonly recovery?: CaRecovery | undefined;
  /** Set if the nodes call home. */
  readonly callHome?: SwarmCallHome | undefined;
  /** How long an idle channel stays open. */
  readonly lingerMs: number;
  readonly clock: Clock;
  /** Receives warnings about failed reports and about a missing trust anchor. */
  readonly warn: (message: string) => void;
}

export interface BootReportCredentials extends ReportCredentials {
  /** Boots that pass the same object share a client. */
  readonly anchor: RegistryAnchor;
  /** The node's index in the swarm. Default 0. */
  readonly index?: number;
}

interface Client {
  forBoot(boot: BootReportCredentials): Registry;
  close(): void;
}

export class Registries {
  readonly #options: RegistriesOptions;
  readonly #clients = new Map<RegistryAnchor, Client>();
  readonly #failureLog: ReportFailureLog;
  #warned = false;

  constructor(options: RegistriesOptions) {
    this.#options = options;
    this.#failureLog = new ReportFailureLog(options.clock, options.warn);
  }

  /** Returns the registry for a boot, or undefined if the boot has no trust anchor for discovery. */
  open(boot: BootReportCredentials): Registry | undefined {
    const { tls, clock } = this.#options;
    const { anchor } = boot;
    if (!tls) return this.#clientOf(anchor, () => insecureNodeCredentials(clock)).forBoot(boot);
    if (anchor.kind === 'HASH' && !hasPin(anchor)) {
      this.#warnOnce();
      return undefined;
    }
    return this.#clientOf(anchor, () => registryCredentials(anchor, clock)).forBoot(boot);
  }

  /** Closes all channels, and cancels a fetch of the CA statements. */
  close(): void {
    this.#options.recovery?.close();
    for (const client of this.#clients.values()) client.close();
  }

  #clientOf(anchor: RegistryAnchor, credentials: () => ReturnType<typeof registryCredentials>): Client {
    return this.#clients.getOrInsertComputed(anchor, () => this.#newClient(credentials()));
  }

  #newClient(credentials: ReturnType<typeof registryCredentials>): Client {
    const { address, lingerMs, callHome, recovery, clock } = this.#options;
    const onFailure = (error: RpcError) => {
      this.#failureLog.record(error);
      void recovery?.reportFailed(error);
    };
    const options = { address, credentials, lingerMs, clock, onFailure };
    if (callHome === undefined) return new RegistryClient(options);
    const { streamsPerConnection } = callHome;
    // Like a real node, a node with its own connection never reuses one.
    const client = new CallHomeClient({
      ...options,
      streamsPerConnection,
      ...(streamsPerConnection === 1 && { lingerMs: 0 }),
    });
    return { forBoot: (boot) => callHome.open(boot.index ?? 0, client, boot), close: () => client.close() };
  }

  #warnOnce(): void {
    if (this.#warned) return;
    this.#warned = true;
    this.#options.warn(
      'nodes do not report: they do not know the CA of discovery, so they cannot verify it before sending their ' +
        'token. Pass the CA certificate with --ca, or use a token that has extensions.slipway_ca_sha256',
    );
  }
}
