// Pools the clients that report to discovery, with one client for each trust anchor. With TLS, a node that
// cannot verify discovery does not report, so its token never goes to an unverified peer.

import { RegistryClient, type ReportCredentials } from '../../../shared/agent/reports/registry-client.js';
import type { Registry } from '../../../shared/agent/reports/report.js';
import { ReportFailureLog } from '../../../shared/agent/reports/report-failure-log.js';
import type { Clock } from '../../../shared/async/clock.js';
import { insecureNodeCredentials } from '../../../shared/grpc/client/node-credentials.js';
import { type RegistryAnchor, registryCredentials } from '../../../shared/grpc/client/service-credentials.js';
import { type CaPin, hasPin } from '../../../shared/trust/ca-pin.js';

export interface RegistriesOptions {
  /** The host:port of discovery's node listener. */
  readonly address: string;
  readonly tls: boolean;
  /** PEM from --ca. Undefined if the token identifies the CA. */
  readonly caPem: string | undefined;
  /** How long an idle channel stays open. */
  readonly lingerMs: number;
  readonly clock: Clock;
  /** Receives warnings about failed reports and about a missing trust anchor. */
  readonly warn: (message: string) => void;
}

export type BootReportCredentials = ReportCredentials & CaPin;

export class Registries {
  readonly #options: RegistriesOptions;
  readonly #clients = new Map<string, RegistryClient>();
  readonly #failureLog: ReportFailureLog;
  #warned = false;

  constructor(options: RegistriesOptions) {
    this.#options = options;
    this.#failureLog = new ReportFailureLog(options.clock, options.warn);
  }

  /** Returns the registry for a boot, or undefined if the boot has no trust anchor for discovery. */
  open(boot: BootReportCredentials): Registry | undefined {
    const { tls, caPem, clock } = this.#options;
    if (!tls) return this.#clientOf('', () => insecureNodeCredentials(clock)).forBoot(boot);
    const anchor = anchorOf(caPem, boot);
    if (anchor === undefined) {
      this.#warnOnce();
      return undefined;
    }
    const name = anchor.kind === 'CA' ? 'CA' : `${anchor.caSha256} ${anchor.caKeySha256}`;
    return this.#clientOf(name, () => registryCredentials(anchor, clock)).forBoot(boot);
  }

  /** Closes all channels. The next report opens a new one. */
  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  #clientOf(name: string, credentials: () => ReturnType<typeof registryCredentials>): RegistryClient {
    let client = this.#clients.get(name);
    if (client === undefined) {
      const { address, lingerMs, clock } = this.#options;
      client = new RegistryClient({
        address,
        credentials: credentials(),
        lingerMs,
        clock,
        onFailure: (error) => this.#failureLog.record(error),
      });
      this.#clients.set(name, client);
    }
    return client;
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

function anchorOf(caPem: string | undefined, pin: CaPin): RegistryAnchor | undefined {
  if (caPem !== undefined) return { kind: 'CA', caPem };
  return hasPin(pin) ? { kind: 'HASH', caSha256: pin.caSha256, caKeySha256: pin.caKeySha256 } : undefined;
}
