// Starts a node: activates the stored configuration, then creates the agent and its reporter.

import { type Identity, newBootId } from '../model/identity.js';
import type { Secret } from '../trust/secret.js';
import { Agent } from './core/agent.js';
import type { AgentOptions } from './core/agent-options.js';
import { BootEnrolment } from './core/enrolment.js';
import type { BootCertificate } from './reports/boot-certificate.js';
import type { Registry } from './reports/report.js';
import { Reporter } from './reports/reporter.js';
import type { CaPins, NodeKey } from './state/node-key.js';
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
  /** The token's CA pins. Undefined without a token. */
  readonly pins?: CaPins | undefined;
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
  /** Returns the node key, which is created if necessary. Undefined if the node has none. */
  readonly openNodeKey?: (() => Promise<NodeKey>) | undefined;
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
  const { certificate, token, secret, provisioningByDefault, pins, registry } = credentials;
  const store = options.newStore();
  const { provisioning, upgraded } = await store.open(
    () => platform.activate(store, provisioningByDefault),
    () => clock.now(),
  );
  const nodeKey = certificate && (await options.openNodeKey?.());
  const enrolment = certificate && nodeKey && new BootEnrolment(nodeKey, certificate.sha256, pins);
  const agent = new Agent({
    bootId: newBootId(),
    ...options,
    ...listener,
    challenge: options.randomBytes(32),
    certificateSha256: certificate?.sha256 ?? '',
    token,
    secret,
    enrolment,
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
      facts: { identity, bootId, version, host, port, labels, activationFailure, nodeKey: enrolment?.proof },
      isEnrolled: () => enrolment?.current?.isBound,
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
