// Pools the clients that report to discovery, with one client for each trust anchor. With TLS, a node that
// cannot verify discovery does not report, so its token never goes to an unverified peer.

import { CallHomeClient } from '../../../shared/agent/call-home/call-home-client.js';
import { RegistryClient, type ReportCredentials } from '../../../shared/agent/reports/registry-client.js';
import type { Registry } from '../../../shared/agent/reports/report.js';
import { ReportFailureLog } from '../../../shared/agent/reports/report-failure-log.js';
import type { Clock } from '../../../shared/async/clock.js';
import { insecureNodeCredentials } from '../../../shared/grpc/client/node-credentials.js';
import { type RegistryAnchor, registryCredentials } from '../../../shared/grpc/client/service-credentials.js';
import type { RpcError } from '../../../shared/grpc/errors.js';
import { type CaPin, hasPin } from '../../../shared/trust/ca-pin.js';
import type { SwarmCallHome } from './call-home.js';

export interface RegistriesOptions {
  /** The host:port of discovery's node listener. */
  readonly address: string;
  readonly tls: boolean;
  /** PEM from --ca. Undefined if the token identifies the CA. */
  readonly caPem: string | undefined;
  /** Set if the nodes call home. */
  readonly callHome?: SwarmCallHome | undefined;
  /** How long an idle channel stays open. */
  readonly lingerMs: number;
  readonly clock: Clock;
  /** Receives warnings about failed reports and about a missing trust anchor. */
  readonly warn: (message: string) => void;
}

export interface BootReportCredentials extends ReportCredentials, CaPin {
  /** The node's index in the swarm. Default 0. */
  readonly index?: number;
}

interface Client {
  forBoot(boot: BootReportCredentials): Registry;
  close(): void;
}

export class Registries {
  readonly #options: RegistriesOptions;
  readonly #clients = new Map<string, Client>();
  readonly #failureLog: ReportFailureLog;
  #caPem: string | undefined;
  #warned = false;
  /** The CA that a token pins, once discovery has presented it. */
  learnedCaPem: string | undefined;

  constructor(options: RegistriesOptions) {
    this.#options = options;
    this.#caPem = options.caPem;
    this.#failureLog = new ReportFailureLog(options.clock, options.warn);
  }

  /** Returns the registry for a boot, or undefined if the boot has no trust anchor for discovery. */
  open(boot: BootReportCredentials): Registry | undefined {
    const { tls, clock } = this.#options;
    if (!tls) return this.#clientOf('', () => insecureNodeCredentials(clock)).forBoot(boot);
    const anchor = anchorOf(this.#caPem, boot);
    if (anchor === undefined) {
      this.#warnOnce();
      return undefined;
    }
    const name = anchor.kind === 'CA' ? anchor.caPem : `${anchor.caSha256} ${anchor.caKeySha256}`;
    const onLearned = (pem: string) => {
      this.learnedCaPem = pem;
    };
    const learning = anchor.kind === 'HASH' ? { ...anchor, onLearned } : anchor;
    return this.#clientOf(name, () => registryCredentials(learning, clock)).forBoot(boot);
  }

  /** Sets the CA for later boots. */
  useCa(caPem: string | undefined): void {
    this.#caPem = caPem;
  }

  /** Closes all channels. The next report opens a new one. */
  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  #clientOf(name: string, credentials: () => ReturnType<typeof registryCredentials>): Client {
    let client = this.#clients.get(name);
    if (client === undefined) {
      client = this.#newClient(credentials());
      this.#clients.set(name, client);
    }
    return client;
  }

  #newClient(credentials: ReturnType<typeof registryCredentials>): Client {
    const { address, lingerMs, callHome, clock } = this.#options;
    const onFailure = (error: RpcError) => this.#failureLog.record(error);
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

function anchorOf(caPem: string | undefined, pin: CaPin): RegistryAnchor | undefined {
  if (caPem !== undefined) return { kind: 'CA', caPem };
  return hasPin(pin) ? { kind: 'HASH', caSha256: pin.caSha256, caKeySha256: pin.caKeySha256 } : undefined;
}
