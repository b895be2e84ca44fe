// Starts a node: activates the stored configuration, then creates the agent and its reporter.

import { basename } from 'node:path';
import type { CheckIn } from '../model/check-in.ts';
import { type Identity, newBootId } from '../model/identity.ts';
import { hasExpired, isBroken, isNotYetValid } from '../model/installation.ts';
import type { Secret } from '../trust/secret.ts';
import { Agent } from './core/agent.ts';
import type { AgentOptions } from './core/agent-options.ts';
import { BootEnrolment } from './core/enrolment.ts';
import { InstallationWatch } from './core/installation-watch.ts';
import { CredentialWatch } from './credential-watch.ts';
import type { BootCertificate } from './reports/boot-certificate.ts';
import type { Registry } from './reports/report.ts';
import { Reporter } from './reports/reporter.ts';
import { planRenewal, renewalDelayMs, validityOf } from './state/credential-times.ts';
import { reportedFailure } from './state/known-secrets.ts';
import { certificateName, serverTokenFile } from './state/layout.ts';
import type { CaPins, NodeKey } from './state/node-key.ts';
import type { NodeStore } from './state/node-store.ts';

/** The credentials of one boot. */
export interface BootCredentials {
  /** Undefined without TLS. */
  readonly certificate: BootCertificate | undefined;
  readonly token: Secret | undefined;
  /** The provisioning secret. Without one, any proof is accepted. */
  readonly secret: Secret | undefined;
  /** The token's `chpd` claim. */
  readonly provisioningByDefault: boolean;
  /** Returns the CA pins that the stored enrolment must have to stay valid, or undefined without a token. */
  readonly pinsFor?: (enrolment: CaPins | undefined) => CaPins | undefined;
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
  /** Returns the site CAs that the node trusts, for its check-ins. */
  readonly caTrust?: () => Pick<CheckIn, 'trustedCas' | 'caStatement'>;
  /** Returns the state of a managed node's agent upgrade, for its check-ins. */
  readonly upgradeState?: () => Pick<CheckIn, 'download' | 'agentUnproven'> | undefined;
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
  /** Undefined unless the node is configured with credentials that expire. */
  readonly credentialWatch?: CredentialWatch | undefined;
  /** Undefined unless the node is configured and has a node key. */
  readonly installation?: InstallationWatch | undefined;
}

/** @throws ManifestError; file system errors; errors from the platform's activation */
export async function startBoot(
  options: BootOptions,
  credentials: BootCredentials,
  listener: BootListener,
): Promise<Boot> {
  const { identity, host, port, labels, platform, clock, random, log } = options;
  const { certificate, token, secret, provisioningByDefault, pinsFor, registry } = credentials;
  const nodeKey = certificate && (await options.openNodeKey?.());
  const pins = pinsFor?.(nodeKey?.enrolment);
  const enrolment = certificate && nodeKey && new BootEnrolment(nodeKey, certificate.sha256, pins);
  const isEnrolled = () => enrolment?.current?.isBound;
  const store = options.newStore();
  const { provisioning, upgraded } = await store.open(
    () => platform.activate(store, provisioningByDefault, isEnrolled()),
    () => clock.now(),
  );
  if (!provisioning) await addCredentialTimes(store, options);
  const { configuration } = store.state;
  const activationFailure = reportedFailure(store.state);
  const reportNow = () => reporter?.reportNow();
  const installation =
    !provisioning && configuration && enrolment
      ? new InstallationWatch({ configuration, platform, onChange: reportNow, clock, log })
      : undefined;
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
    installation,
    isRenewalDue: () => credentialWatch?.isDue ?? false,
    onEnrolmentChanged: () => {
      reportNow();
      if (isEnrolled()) void installation?.read();
    },
  });
  const { bootId, version } = agent.identify();
  const times = provisioning ? undefined : configuration?.credentials;
  const delayMs = renewalDelayMs(store.state, clock.now());
  const credentialWatch = times
    ? new CredentialWatch({ times, delayMs, onDue: reportNow, clock, log })
    : undefined;
  const installed = () => installation?.current.installation?.credentials ?? [];
  const checkIn = () => ({
    updateRunId: configuration?.updateRunId,
    renewalDue: credentialWatch?.isDue || installed().some(isBroken),
    outsideValidity:
      installed().some((each) => isNotYetValid(each, clock.now()) || hasExpired(each, clock.now())) ||
      undefined,
    ...installation?.current,
    ...options.upgradeState?.(),
    ...(options.caTrust?.() ?? { trustedCas: [], caStatement: 0 }),
    activationFailure: reportedFailure(store.state),
  });
  const reporter: Reporter | undefined =
    registry &&
    new Reporter({
      registry,
      facts: { identity, bootId, version, host, port, labels, activationFailure, nodeKey: enrolment?.proof },
      isEnrolled,
      checkIn: () => (isEnrolled() ? checkIn() : undefined),
      upgraded,
      provisioned: provisioning
        ? undefined
        : {
            runId: configuration?.runId,
            configurationDigest: configuration?.digest ?? '',
            serviceProblems: platform.unstoppedServices?.(),
          },
      newEventId: options.newEventId,
      clock,
      random,
      log,
    });
  if (isEnrolled()) await installation?.read();
  log.debug({ event: 'booted', boot_id: bootId, provisioning }, 'booted');
  return { agent, provisioning, reporter, credentialWatch, installation };
}

/** Reads the times from the installed credentials if the stored manifest lacks them. */
async function addCredentialTimes(store: NodeStore, { clock, random }: BootOptions): Promise<void> {
  const { configuration } = store.state;
  if (configuration === undefined || configuration.credentials !== undefined) return;
  const files = configuration.files.filter(({ path }) =>
    [serverTokenFile, certificateName].includes(basename(path)),
  );
  const texts = await Promise.all(files.map((file) => store.readInstalled(file)));
  const credentials = planRenewal(
    texts.flatMap((text) => validityOf(text, clock.now())),
    random,
  );
  if (credentials)
    await store.save((state) => ({ ...state, configuration: { ...configuration, credentials } }));
}

/**
 * Stops serving and reporting. When the promise resolves, the next boot can use the disk.
 *
 * @param reportGraceMs how long a report that is in flight may take
 */
export async function endBoot(
  { agent, reporter, credentialWatch, installation }: Boot,
  reportGraceMs: number,
): Promise<void> {
  credentialWatch?.stop();
  installation?.stop();
  await Promise.all([agent.stop(), reporter?.close(reportGraceMs)]);
}
