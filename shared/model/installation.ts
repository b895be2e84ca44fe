// Defines what a configured node has on its disk. installation.proto documents the properties.

import type { EarlierAttributes } from './attribute-resets.ts';
import type { FileOrigins } from './file-rules.ts';
import type { RunId } from './identity.ts';

export const credentialKinds = [
  'SERVER_TOKEN',
  'TLS_CERTIFICATE',
  'SSH_HOST_CERTIFICATE',
  'HELPER_CERTIFICATE',
] as const;
export type CredentialKind = (typeof credentialKinds)[number];

/** The name of each kind in messages. */
const credentialNames: Readonly<Record<CredentialKind, string>> = {
  SERVER_TOKEN: 'server token',
  TLS_CERTIFICATE: 'TLS certificate',
  SSH_HOST_CERTIFICATE: 'SSH host certificate',
  HELPER_CERTIFICATE: 'certificate from the helper',
};

/** Identifies a credential on its node: its kind, followed by its name if it has one. It is a stored format. */
export type CredentialId = CredentialKind | `${CredentialKind}:${string}`;

export const maxNamedCertificates = 16;

export function credentialId({ kind, name }: Pick<Credential, 'kind' | 'name'>): CredentialId {
  return name ? `${kind}:${name}` : kind;
}

export function isCredentialId(text: string): text is CredentialId {
  return credentialKinds.some((kind) => text === kind || text.startsWith(`${kind}:`));
}

export function kindOf(id: CredentialId): CredentialKind {
  return id.split(':', 1)[0] as CredentialKind;
}

/** Returns text such as `server token` or `TLS certificate /etc/haproxy/site.pem`. */
export function describeCredential(id: CredentialId): string {
  const kind = kindOf(id);
  return credentialNames[kind] + id.slice(kind.length).replace(':', ' ');
}

export const credentialStates = ['INTACT', 'EDITED', 'MISSING', 'KEY_MISMATCH'] as const;

/** Times are Unix milliseconds. Records and deliveries keep it whole, so property names are a stored format. */
export interface Credential {
  readonly kind: CredentialKind;
  /** Set for a named TLS certificate. */
  readonly name?: string | undefined;
  readonly state: (typeof credentialStates)[number];
  readonly path?: string | undefined;
  /** Only for a named TLS certificate. `caPath` is undefined if it has no CA file. */
  readonly keyPath?: string | undefined;
  readonly caPath?: string | undefined;
  readonly notBefore?: number | undefined;
  readonly issuedAt?: number | undefined;
  readonly expiresAt?: number | undefined;
  readonly issuer?: string | undefined;
  readonly authority?: string | undefined;
  readonly terms?: string | undefined;
}

export interface Installation {
  readonly configurationId: RunId;
  readonly credentials: readonly Credential[];
  /** At most {@link maxModifiedPaths}. */
  readonly modifiedPaths: readonly string[];
  readonly modifiedCount: number;
  /** Set by the provisioner if a managed node does not run the agent release of its configuration. */
  readonly runsOtherAgent?: true | undefined;
  readonly origins?: FileOrigins | undefined;
  readonly earlierAttributes?: EarlierAttributes | undefined;
  /** At most {@link maxUnstoppedServices}. Undefined if there are none. */
  readonly unstoppedServices?: readonly UnstoppedService[] | undefined;
}

/** installation.proto documents the values. */
export const serviceProblems = ['NOT_STOPPED', 'NOT_RESTORED', 'UNVERIFIED'] as const;
export type ServiceProblem = (typeof serviceProblems)[number];

/** A service that may not be in the state that its node's files describe. Records keep it whole, so property names are a stored format. */
export interface UnstoppedService {
  /** {@link nodeHooksName} for the node's own hooks. */
  readonly name: string;
  readonly runId: string;
  readonly message: string;
  /** Undefined means NOT_STOPPED. */
  readonly problem?: ServiceProblem | undefined;
}

/** The problems of a node that does not check in, and so reports no installation. */
export interface WithServiceProblems {
  /** At most {@link maxUnstoppedServices}. Undefined if there are none. */
  readonly serviceProblems?: readonly UnstoppedService[] | undefined;
}

/** Stands for the node's own `hooks` among services. It is not a valid name of a service. */
export const nodeHooksName = '(node)';

/** The edited files that a check-in lists. @limit agent The others are only counted. */
export const maxModifiedPaths = 20;
/** The services with a finding that a node reports. @limit agent The oldest are omitted. */
export const maxUnstoppedServices = 16;

export interface NamedCertificate {
  readonly name: string;
  readonly keyPath: string;
  readonly caPath: string;
  readonly authority: string;
}

interface SentCredential {
  readonly kind: CredentialKind;
  readonly path: string;
  readonly terms: string;
  readonly named?: NamedCertificate | undefined;
}

export interface CredentialList {
  readonly sent: readonly SentCredential[];
  readonly keptPaths: readonly string[];
  /** Unix milliseconds, by the provisioner's clock. */
  readonly sentAt: number;
}

/** Returns true if the credential is unusable whatever the time. */
export function isBroken({ state }: Credential): boolean {
  return state === 'MISSING' || state === 'KEY_MISMATCH';
}

/** The clock of a signer or of another machine may be this far ahead. */
const maxSkewMs = 5 * 60_000;

export function isNotYetValid({ notBefore }: Credential, now: number): boolean {
  return notBefore !== undefined && notBefore > now + maxSkewMs;
}

export function hasExpired({ expiresAt }: Credential, now: number): boolean {
  return expiresAt !== undefined && expiresAt <= now;
}

/** Returns undefined if no expiry is known. */
export function earliestExpiry(credentials: readonly Credential[]): number | undefined {
  const times = credentials.flatMap(({ expiresAt }) => expiresAt ?? []);
  return times.length === 0 ? undefined : Math.min(...times);
}
