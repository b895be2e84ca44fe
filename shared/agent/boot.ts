// Starts a node: activates the stored configuration, then creates the agent and its reporter.

import { type Identity, newBootId } from '../model/identity.js';
import type { Secret } from '../trust/secret.js';
import { Agent } from './core/agent.js';
import type { AgentOptions } from './core/agent-options.js';
import type { BootCertificate } from './reports/boot-certificate.js';
import type { Registry } from './reports/report.js';
import { Reporter } from './reports/reporter.js';
import type { NodeStore } from './state/node-store.js';

/** The credentials of one boot. */
export interface BootCredentials {
  /** Undefined without TLS. */
  readonly certificate: BootCertificate | undefined;
  readonly token: Secret | undefined;
  /** The provisioning secret. Without one, any proof is accepted. */
  readonly secret: Secret | undefined;
  /** The token's `chpd` claim. */
  readonly provisioningByDefault: boolean;
  /** Undefined if the node does not report. */
  readonly registry: Registry | undefined;
}

/** The settings that all boots of a node share. */
export interface BootOptions
  extends Pick<AgentOptions, 'version' | 'platform' | 'newCsr' | 'clock' | 'random' | 'log' | 'onCommitted'> {
  readonly identity: Identity;
  /** The host to report. If empty, discovery uses the source address of the report. */
  readonly host: string;
  readonly port: number;
  readonly labels?: Readonly<Record<string, string>>;
  /** Returns a store that has not been opened. Each boot gets its own. */
  readonly newStore: () => NodeStore;
  readonly randomBytes: (size: number) => Uint8Array;
  readonly newEventId: () => string;
}

/** Callbacks that notify the owner of a boot of accepted stops and upgrades, and of failed upgrades. */
export type BootListener = Pick<AgentOptions, 'onStopAccepted' | 'onUpgradeAccepted' | 'onUpgradeFailed'>;

export interface Boot {
  readonly agent: Agent;
  /** True if the boot started in provisioning mode. */
  readonly provisioning: boolean;
  /** Not started yet. Undefined if the node does not report. */
  readonly reporter: Reporter | undefined;
}

/** @throws ManifestError; file system errors; errors from the platform's activation */
export async function startBoot(
  options: BootOptions,
  credentials: BootCredentials,
  listener: BootListener,
): Promise<Boot> {
  const { identity, host, port, labels, platform, clock, random, log } = options;
  const { certificate, token, secret, provisioningByDefault, registry } = credentials;
  const store = options.newStore();
  const { provisioning, upgraded } = await store.open(
    () => platform.activate(store, provisioningByDefault),
    () => clock.now(),
  );
  const agent = new Agent({
    bootId: newBootId(),
    ...options,
    ...listener,
    challenge: options.randomBytes(32),
    certificateSha256: certificate?.sha256 ?? '',
    token,
    secret,
    provisioning,
    provisioningByDefault,
    store,
  });
  const { bootId, version } = agent.identify();
  const { configuration, activationFailure } = store.state;
  const reporter =
    registry &&
    new Reporter({
      registry,
      facts: { identity, bootId, version, host, port, labels, activationFailure },
      upgraded,
      provisioned: provisioning
        ? undefined
        : { runId: configuration?.runId, configurationDigest: configuration?.digest ?? '' },
      newEventId: options.newEventId,
      clock,
      random,
      log,
    });
  log.debug({ event: 'booted', boot_id: bootId, provisioning }, 'booted');
  return { agent, provisioning, reporter };
}

/**
 * Stops serving and reporting. When the promise resolves, the next boot can use the disk.
 *
 * @param reportGraceMs how long a report that is in flight may take
 */
export async function endBoot({ agent, reporter }: Boot, reportGraceMs: number): Promise<void> {
  await Promise.all([agent.stop(), reporter?.close(reportGraceMs)]);
}
