// Pure functions that decide a run's next action from the helper's reply.

import type { ManagedSettings } from '../../../../shared/agent/state/managed-settings.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { isOldRelease, oldestRelease } from '../../../../shared/model/oldest-release.ts';
import { clip } from '../../../../shared/text.ts';
import { tryParseCertificate } from '../../../../shared/tls/certificate-chain.ts';
import { parseSuppliedKey } from '../../../../shared/trust/key-transfer.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { ServerTokenClaims } from '../../../../shared/trust/server-token.ts';
import { TrustError } from '../../../../shared/trust/trust-error.ts';
import type { CertificateGuard } from '../../content/certificates/certificate-guard.ts';
import type { IssueFailure, Issuer } from '../../content/certificates/issuer.ts';
import { type ExpiryRule, serverClaimsOf } from '../../content/tokens/server-claims.ts';
import { oldAgentFailure } from '../../model/agent-support.ts';
import type { HelperReply, NodeSupport } from '../../model/helper.ts';
import { maxConsecutiveUpgrades } from '../../model/node-past.ts';
import { type Outcome, refusalReason } from '../../model/outcome.ts';
import { isSameRelease, maxVersionLength } from '../../model/release-version.ts';
import type { EncryptedKey } from './configuration.ts';

export interface CredentialsContext {
  readonly identity: string;
  readonly features: { readonly jwt: boolean; readonly ed25519: boolean };
  /** The node's ed25519 public key in hex; undefined if it generated none. */
  readonly publicKey: string | undefined;
  /** Encrypts a private key for this node, or throws TrustError. Undefined if there was no key exchange. */
  readonly encryptKey: ((key: Secret) => EncryptedKey) | undefined;
  /** Unix seconds. */
  readonly now: number;
  readonly serverJwtValidityMs: number;
}

export interface UpgradeContext {
  /** From the inventory. An empty version means unknown. */
  readonly node: { readonly version: string; readonly upgradable: boolean };
  readonly upgradesRepository: string | undefined;
  /** The starting versions of the node's latest consecutive upgrades. */
  readonly upgradedFrom: readonly string[];
}

export interface DecisionContext extends CredentialsContext, UpgradeContext, NodeSupport {
  readonly features: CredentialsContext['features'] & { readonly upgrades: boolean };
  readonly upgradesOptional: boolean;
  readonly certificateGuard?: CertificateGuard | undefined;
  readonly issuer?: Pick<Issuer, 'check'> | undefined;
}

/** The credentials to send with the configuration. */
export interface Credentials {
  /** Claims for the server token; undefined if no token is issued. */
  readonly server: { readonly claims: ServerTokenClaims; readonly expiryRule: ExpiryRule } | undefined;
  /** The key that the profile or the helper supplies, if any. */
  readonly key: EncryptedKey | undefined;
}

interface Deferral {
  readonly message: string;
  /** Undefined if the helper did not set it. */
  readonly retryAfterMs: number | undefined;
}

type Refusal = Extract<Outcome, { kind: 'REFUSED' }>;

export type Decision =
  | Refusal
  | ({ readonly kind: 'DEFER' } & Deferral)
  /** The message is empty if the helper gave no reason. */
  | { readonly kind: 'SHUT_DOWN'; readonly message: string }
  | {
      readonly kind: 'UPGRADE';
      readonly target: string;
      readonly repository: string;
      readonly credentials: Credentials;
    }
  | {
      readonly kind: 'CONFIGURE';
      readonly credentials: Credentials;
      /** Why a requested upgrade is skipped. Set only if upgrades are optional. */
      readonly upgradeRefused: string | undefined;
    }
  | UpgradeFailure
  | { readonly kind: 'FAILED'; readonly reason: DecisionFailure; readonly message: string };

/** Why a requested upgrade is refused or failed. */
export type UpgradeFailure = Extract<Outcome, { kind: 'UPGRADE_FAILED' }>;

/** Why credentials cannot be issued. */
export interface CredentialsRefusal {
  readonly kind: 'FAILED';
  readonly reason: 'KEY_INVALID' | 'SERVER_CLAIMS_EXPIRED';
  readonly message: string;
}

interface ConfigurationRefusal {
  readonly kind: 'FAILED';
  readonly reason: 'EMPTY_CONFIGURATION' | 'AGENT_TOO_OLD' | 'FEATURE_MISSING' | 'CERTIFICATE_DENIED';
  readonly message: string;
}

interface Recipient extends NodeSupport {
  /** True if the node is sent only new credentials. */
  readonly isRenewal?: boolean;
}

const maxMessageBytes = 2_048;

export type DecisionFailure =
  CredentialsRefusal['reason'] | ConfigurationRefusal['reason'] | IssueFailure['reason'];

/** Decides the next action. Checks run in step order, and the first failure wins. */
export function decide(reply: HelperReply, context: DecisionContext): Decision {
  if (reply.refuse) return refusalOf(reply);
  const deferral = deferralOf(reply);
  if (deferral !== undefined) return { kind: 'DEFER', ...deferral };
  if (reply.shutdown) return { kind: 'SHUT_DOWN', message: helperMessage(reply) };
  const credentials = decideCredentials(reply, context);
  if ('kind' in credentials) return credentials;
  const upgrade = context.features.upgrades ? decideUpgrade(reply.upgrade, context) : none;
  if (upgrade.kind === 'UPGRADE') return { ...upgrade, credentials };
  if (upgrade.kind === 'UPGRADE_FAILED' && !context.upgradesOptional) return upgrade;
  const { issuer, identity } = context;
  const refusal =
    configurationRefusal(reply, context, context.certificateGuard) ??
    (reply.issueCertificate && issuer?.check(identity.toLowerCase() as Identity, reply.issueCertificate));
  if (refusal !== undefined) return refusal;
  return {
    kind: 'CONFIGURE',
    credentials,
    upgradeRefused: upgrade.kind === 'UPGRADE_FAILED' ? upgrade.message : undefined,
  };
}

/** Returns the helper's message, truncated for logs and events; empty if there is none. */
export function helperMessage({ msg }: HelperReply): string {
  return clip(msg, maxMessageBytes);
}

/** Returns the outcome of a reply with `refuse`, which takes precedence over the rest of the reply. */
export function refusalOf(reply: HelperReply): Refusal {
  const message = helperMessage(reply) || 'no reason was given';
  return { kind: 'REFUSED', reason: refusalReason, message, retryAfterMs: reply.retryAfterMs };
}

/** Returns the helper's deferral, if any. Only a refusal takes precedence over it. */
export function deferralOf(reply: HelperReply): Deferral | undefined {
  if (!reply.defer) return undefined;
  const message = helperMessage(reply) || `the ${reply.profile ? 'profile' : 'helper'} deferred the node`;
  return { message, retryAfterMs: reply.retryAfterMs };
}

/** Returns why the reply needs provisioning mode, or undefined if an update can deliver it. */
export function whyNotUpdatable(
  reply: HelperReply,
  version: string,
  mustUpgrade: boolean,
): string | undefined {
  const upgrades = mustUpgrade && reply.upgrade !== '' && !isSameRelease(version, reply.upgrade);
  if (!reply.shutdown && !upgrades) return undefined;
  return `an update cannot ${reply.shutdown ? 'shut down' : 'upgrade'} a node`;
}

/** Returns the reason why the reply cannot be sent to the node, or undefined if it can. An unknown feature is assumed. */
export function configurationRefusal(
  reply: HelperReply,
  recipient: Recipient,
  certificateGuard: CertificateGuard | undefined,
): ConfigurationRefusal | undefined {
  const { configuration, files, issueCertificate } = reply;
  const denied = certificateGuard?.(reply);
  if (denied !== undefined) return { kind: 'FAILED', reason: 'CERTIFICATE_DENIED', message: denied };
  const keepsOldAgent = recipient.nodeHasOldAgent && !namesSupportedAgent(reply);
  if (keepsOldAgent && !recipient.isRenewal) return { kind: 'FAILED', ...oldAgentFailure };
  const missing = missingFeature(reply, recipient);
  if (missing !== undefined) return { kind: 'FAILED', reason: 'FEATURE_MISSING', message: missing };
  if (configuration.size > 0 || files.length > 0 || issueCertificate) return undefined;
  return { kind: 'FAILED', reason: 'EMPTY_CONFIGURATION', message: 'the helper returned no configuration' };
}

export function namesSupportedAgent({ managed }: HelperReply): boolean {
  const release = managed?.agent_release;
  return release !== undefined && !isOldRelease(release.version);
}

function missingFeature(reply: HelperReply, node: NodeSupport): string | undefined {
  if (reply.secrets && node.nodeIsEnrolled === false)
    return 'the profile uses secrets, which go only to enrolled nodes; turn node_keys on, or give the node an agent that has a node key';
  return reply.managed && whyNotManageable(reply.managed, node);
}

function whyNotManageable(managed: ManagedSettings, node: NodeSupport): string | undefined {
  const { nodeIsManaged, nodeArchitecture: architecture } = node;
  if (nodeIsManaged === false)
    return `the configuration has ${Object.keys(managed).join(' and ')}, which only a managed node accepts; set "managed: true" in the node's agent.yaml, or give the node another profile`;
  const { agent_release: release } = managed;
  if (release === undefined) return undefined;
  if (isOldRelease(release.version))
    return `agent_release names ${release.version}, which is too old; name ${oldestRelease} or later`;
  if (architecture === undefined) return undefined;
  if (architecture === null)
    return 'the configuration has agent_release, but the agent cannot replace itself; install it from an agent package, and run it with its systemd unit';
  return release[architecture]
    ? undefined
    : `agent_release has no archive for the node's architecture, ${architecture}`;
}

/** Returns the node's credentials, or the reason why they cannot be issued. */
export function decideCredentials(
  reply: HelperReply,
  context: CredentialsContext,
): Credentials | CredentialsRefusal {
  const { features, publicKey } = context;
  let server: Credentials['server'];
  if (features.ed25519) {
    if (publicKey === undefined) throw new Error('the public key of the node is not known yet');
    const result = serverClaimsOf(reply, { ...context, publicKey });
    if (result.kind === 'EXPIRED') {
      return { kind: 'FAILED', reason: 'SERVER_CLAIMS_EXPIRED', message: result.message };
    }
    server = result;
  }
  if (reply.key === undefined) return { server, key: undefined };
  const invalid = (why: string): CredentialsRefusal => ({
    kind: 'FAILED',
    reason: 'KEY_INVALID',
    message: `${nameOfKey(reply)} cannot be used: ${why}`,
  });
  if (context.encryptKey === undefined)
    return invalid(
      features.jwt
        ? 'the node sent no public key to encrypt it with'
        : 'it cannot be encrypted unless features.jwt is on',
    );
  try {
    const certificate = tryParseCertificate(reply.certificate);
    if (certificate !== undefined && !certificate.checkPrivateKey(parseSuppliedKey(reply.key)))
      return invalid('the key does not match the certificate, which must be the first one in its chain');
    return { server, key: context.encryptKey(reply.key) };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return invalid(error.message);
  }
}

/** A renewal's reply does not say whether it came from a profile. */
function nameOfKey({ profile }: HelperReply): string {
  return profile ? `supplied_certificate.key of the profile ${profile.name}` : 'the supplied key';
}

export type UpgradeDecision =
  | { readonly kind: 'NONE' }
  | { readonly kind: 'UPGRADE'; readonly target: string; readonly repository: string }
  | UpgradeFailure;

const none: UpgradeDecision = { kind: 'NONE' };

/** This many consecutive upgrades from the same version count as a loop. */
const maxUpgradesFromSameVersion = 3;

/**
 * Decides whether to call UpdateRelease. Downgrades are treated like upgrades.
 *
 * @param target empty if the helper requests no upgrade
 */
export function decideUpgrade(target: string, context: UpgradeContext): UpgradeDecision {
  const { node, upgradesRepository: repository, upgradedFrom } = context;
  if (target === '') return none;
  const problem = versionProblem(target);
  if (problem !== undefined) {
    const message = `the helper's upgrade field is not a valid version: ${problem}`;
    return { kind: 'UPGRADE_FAILED', reason: 'UPGRADE_REFUSED', message };
  }
  if (isSameRelease(node.version, target)) return none;
  const failed = (reason: UpgradeFailure['reason'], why: string): UpgradeFailure => ({
    kind: 'UPGRADE_FAILED',
    reason,
    message: `cannot upgrade to release ${target}: ${why}`,
  });
  if (node.version === '') return failed('UPGRADE_REFUSED', 'the node did not report its version');
  if (!node.upgradable) return failed('UPGRADE_REFUSED', 'the node cannot upgrade itself');
  if (repository === undefined) return failed('UPGRADE_REFUSED', 'upgrades_repository is not set');
  const repeats = upgradedFrom.filter((version) => isSameRelease(version, node.version)).length;
  if (repeats >= maxUpgradesFromSameVersion) {
    const why = `the node is at ${node.version} again after ${repeats} upgrades from that version`;
    return failed('UPGRADE_LOOP', why);
  }
  if (upgradedFrom.length >= maxConsecutiveUpgrades) {
    const why = `${upgradedFrom.length} consecutive upgrades have not reached it`;
    return failed('UPGRADE_LOOP', why);
  }
  return { kind: 'UPGRADE', target, repository };
}

/** Returns why a version is invalid. The message never quotes it, because it could be a misplaced secret. */
export function versionProblem(text: string): string | undefined {
  if (text.length > maxVersionLength)
    return `it has ${text.length} characters, more than ${maxVersionLength}`;
  return /\p{Cc}/u.test(text) ? 'it has a control character' : undefined;
}
