// Defines the certificates that a reply can request with `issue_certificate`.

import { type Credential, type CredentialId, credentialId } from '../../../shared/model/installation.ts';
import type { NodeFile } from '../../../shared/model/node-files.ts';
import type { IssuedCertificate } from './issued-certificate.ts';

/** A TLS certificate for a key that the node generates. */
export interface TlsCertificateRequest {
  /** Receives the certificate. Absolute, or relative to the agent's configuration directory. */
  readonly directory: string;
  /** Distinct DNS names, wildcards and IP addresses in canonical form. Undefined means the node's identity. */
  readonly names: readonly string[] | undefined;
  readonly lifetimeMs: number;
  /** As for a file: a name or decimal ID, or empty. */
  readonly owner: string;
  readonly group: string;
  /** Undefined allows both uses, as far as the CA does. */
  readonly usage?: 'server' | 'client' | undefined;
  /** Set for a named certificate. Otherwise the files are cert.pem, key.pem and ca.pem. */
  readonly paths?: CertificatePaths | undefined;
  /** Only for a named certificate. The default is ECDSA P-256. */
  readonly rsa?: true | undefined;
}

export interface CertificatePaths {
  /** Also the certificate's name. */
  readonly certificate: string;
  /** The same path for a combined file. */
  readonly key: string;
  /** Empty if the node gets no root certificates. */
  readonly ca: string;
}

/** An SSH host certificate for the node's existing host key and its identity. */
export interface SshCertificateRequest {
  /** Contains the host keys, and receives the certificate. */
  readonly directory: string;
  readonly lifetimeMs: number;
  /** The principals in addition to the identity. */
  readonly names?: readonly string[] | undefined;
}

/** Has at least one certificate. Deliveries keep it whole, so property names are a stored format. */
export interface CertificateRequest {
  /** The certificate without `paths`, which has the standard file names. */
  readonly tls?: TlsCertificateRequest;
  readonly named?: readonly TlsCertificateRequest[];
  readonly ssh?: SshCertificateRequest;
}

/** The result of a request, as files for the node. */
export interface IssuedCertificates {
  readonly files: readonly NodeFile[];
  /** The place of the node's TLS key. The content is its public key. */
  readonly tlsKey: NodeFile | undefined;
  /** The same for each named certificate. */
  readonly namedKeys?: readonly NodeFile[];
  /** Each has its path, its expiry and its authority. */
  readonly credentials: readonly Credential[];
  /** The serial and the names of each. */
  readonly details: readonly IssuedCertificate[];
}

export function tlsRequestsOf({ tls, named = [] }: CertificateRequest = {}): TlsCertificateRequest[] {
  return named.concat(tls ?? []);
}

export function tlsIdOf({ paths }: TlsCertificateRequest): CredentialId {
  return credentialId({ kind: 'TLS_CERTIFICATE', name: paths?.certificate });
}

/** The reverse of {@link tlsRequestsOf}. Returns undefined if there is no certificate. */
export function certificateRequest(
  all: readonly TlsCertificateRequest[],
  ssh: SshCertificateRequest | undefined,
): CertificateRequest | undefined {
  if (all.length === 0 && ssh === undefined) return undefined;
  const [tls, named] = [all.find(({ paths }) => !paths), all.filter(({ paths }) => paths)];
  return { ...(tls && { tls }), ...(named.length > 0 && { named }), ...(ssh && { ssh }) };
}
