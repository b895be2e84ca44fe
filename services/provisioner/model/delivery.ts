// Defines the stored description of a configuration that was sent. Plans, updates and renewals read it.

import type { Identity, RunId } from '../../../shared/model/identity.ts';
import {
  type Credential,
  type CredentialId,
  type CredentialKind,
  credentialKinds,
  kindOf,
} from '../../../shared/model/installation.ts';
import { tlsPathsOf } from './certificate-files.ts';
import { type CertificateRequest, tlsIdOf, tlsRequestsOf } from './certificate-request.ts';
import type { HelperInput, HelperReply, ServerClaims } from './helper.ts';
import type { IssuedCertificate } from './issued-certificate.ts';

/** The keyed store keeps it whole, so property names are a stored format. It contains no file content and no secret. */
export interface Delivery {
  readonly runId: RunId;
  /** True if the run replaced only credentials. The profile and the digests are then those of its configuration. */
  readonly renewal?: true | undefined;
  /** Set for a renewal. See {@link configurationIdOf}. */
  readonly configurationId?: RunId | undefined;
  /** True if the site has since refused the node or replaced its key. Only a reply that accepts it permits a renewal. */
  readonly refused?: true | undefined;
  /** True if the configuration has files with secrets. */
  readonly hasSecrets?: true | undefined;
  /** True if the helper's configuration has none. Older releases stored neither flag for the helper. */
  readonly isPublic?: true | undefined;
  /** Empty if the helper replied. */
  readonly profile: string;
  readonly revision: string;
  /** When the first credential expires, in Unix milliseconds. */
  readonly credentialExpiresAt?: number | undefined;
  readonly credentials: CredentialTerms;
  /** The node's credentials after the run, for use until the node reports them. Older releases stored none. */
  readonly issued?: readonly Credential[] | undefined;
  /** The certificates among `issued`. Older releases stored none. */
  readonly certificates?: readonly IssuedCertificate[] | undefined;
  /** The helper's input, encoded. Undefined if it was too large. */
  readonly input?: string | undefined;
  /** The agent's digest of the facts in `input`. */
  readonly factsDigest?: string | undefined;
  /** Identifies the key of `digests`. Empty for the renewal of a configuration that is not stored. */
  readonly digestKey: string;
  /** The keyed digest of each part of the configuration, by path. Credentials are left out, but their terms are not. */
  readonly digests: Readonly<Record<string, string>>;
}

/** The names, claims and paths that a renewal reuses. */
export interface CredentialTerms {
  /** `collectives` is always set, because it can come from the settings. */
  readonly serverClaims?: ServerClaims | undefined;
  readonly issueCertificate?: CertificateRequest | undefined;
  /** True if the reply had `certificate`, which only the helper can renew. */
  readonly helperSigns: boolean;
  readonly ssldir: string;
}

/** The keys of `digests` that are not paths. They are a stored format. */
export const partNames = {
  TLS_CERTIFICATE: '(TLS certificate)',
  SSH_HOST_CERTIFICATE: '(SSH host certificate)',
  SERVER_TOKEN: '(server token claims)',
  /** Only for a profile's `supplied_certificate`. */
  HELPER_CERTIFICATE: '(certificate from the helper)',
  CA: '(CA certificate)',
  SSL_DIRECTORY: '(SSL directory)',
} as const;

/** Returns a credential's key in `digests`. */
export function partNameOf(id: CredentialId): string {
  const kind = kindOf(id);
  return id === kind ? partNames[kind] : `${partNames[kind].slice(0, -1)} ${id.slice(kind.length + 1)})`;
}

/** Returns the kind of credential that a key of `digests` stands for, if any. */
export function kindOfPart(part: string): CredentialKind | undefined {
  if (/^\(TLS certificate .+\)$/s.test(part)) return 'TLS_CERTIFICATE';
  return credentialKinds.find((kind) => partNames[kind] === part);
}

/** Returns the key of `digests` for a setting of a managed agent, such as `(service nginx)`. */
export function managedPartName(kind: 'service' | 'discovery' | 'agent release', name: string): string {
  return `(${kind} ${name})`;
}

export function isManagedPart(part: string): boolean {
  return /^\((?:service|discovery|agent release) .+\)$/.test(part);
}

/** The only key of `digests` if they are too large to store. */
export const tooManyFiles = '(too many files to list)';

/** Returns true if the part's digest depends on the agent release. */
export function coversAgentRelease(part: string): boolean {
  return part === tooManyFiles || part.startsWith('(agent release ');
}

/** Returns the digest of a credential's terms, if the configuration has one. */
export function termsOf(digests: Delivery['digests'], id: CredentialId): string | undefined {
  return id === 'HELPER_CERTIFICATE' ? undefined : digests[partNameOf(id)];
}

/** Returns the credentials that the terms allow. Whether a node gets a server token depends on the site's features. */
export function credentialIdsOf({ issueCertificate, helperSigns }: CredentialTerms): readonly CredentialId[] {
  const has = {
    SERVER_TOKEN: true,
    TLS_CERTIFICATE: issueCertificate?.tls,
    SSH_HOST_CERTIFICATE: issueCertificate?.ssh,
    HELPER_CERTIFICATE: helperSigns,
  };
  return [...credentialKinds.filter((kind) => has[kind]), ...(issueCertificate?.named ?? []).map(tlsIdOf)];
}

/** Returns the installed TLS certificates whose path `next` also uses, possibly under another ID. */
export function continuedCertificates(
  installed: CredentialTerms | undefined,
  next: CredentialTerms,
): CredentialId[] {
  const paths = tlsRequestsOf(next.issueCertificate).map((each) => tlsPathsOf(each).certificate);
  return tlsRequestsOf(installed?.issueCertificate)
    .filter((each) => paths.includes(tlsPathsOf(each).certificate))
    .map(tlsIdOf);
}

/** Returns the run that delivered the files, which renewals do not change. */
export function configurationIdOf({ configurationId, runId }: Delivery): RunId {
  return configurationId ?? runId;
}

export function hasKnownFiles({ digestKey }: Pick<Delivery, 'digestKey'>): boolean {
  return digestKey !== '';
}

/** The deliveries of the nodes that this process owns. */
export interface Deliveries {
  /** False if the site has no use for deliveries, so that a run need not store one. */
  readonly isEnabled: boolean;
  /** Describes a reply that is neither a refusal nor a deferral. @throws if the digest key cannot be read */
  describe(runId: RunId, input: HelperInput, reply: HelperReply): Promise<Delivery>;
  /** Returns the part of a delivery that is compared. @throws if the digest key cannot be read */
  digest(
    identity: Identity,
    reply: HelperReply,
  ): Promise<Pick<Delivery, 'credentials' | 'digestKey' | 'digests'>>;
  /**
   * Stores a delivery durably, or replaces that of the same run, and lifts a refusal. Keeps at most two others: those of
   * the `needed` runs, and then the newest.
   *
   * @throws the store's error
   */
  store(identity: Identity, delivery: Delivery, needed?: readonly (RunId | undefined)[]): Promise<void>;
  /** Changes each of a node's deliveries. Writes nothing if `change` returns them all as they are. @throws the store's error */
  amend(identity: Identity, change: (delivery: Delivery) => Delivery): Promise<void>;
  /** Returns a node's deliveries, oldest first. @throws the store's error */
  list(identity: Identity): Promise<Delivery[]>;
}
