// Defines the certificates that a reply can request with `issue_certificate`.

import type { Credential } from '../../../shared/model/installation.js';
import type { NodeFile } from '../../../shared/model/node-files.js';

/** A TLS certificate for a key that the node generates. */
export interface TlsCertificateRequest {
  /** Receives cert.pem, key.pem and ca.pem. Absolute, or relative to the agent's configuration directory. */
  readonly directory: string;
  /** Distinct DNS names, wildcards and IP addresses in canonical form. Undefined means the node's identity. */
  readonly names: readonly string[] | undefined;
  readonly lifetimeMs: number;
  /** As for a file: a name or decimal ID, or empty. */
  readonly owner: string;
  readonly group: string;
}

/** An SSH host certificate for the node's existing host key and its identity. */
export interface SshCertificateRequest {
  /** Contains the host keys, and receives the certificate. */
  readonly directory: string;
  readonly lifetimeMs: number;
}

/** At least one of the two is set. */
export interface CertificateRequest {
  readonly tls?: TlsCertificateRequest;
  readonly ssh?: SshCertificateRequest;
}

/** The result of a request, as files for the node. */
export interface IssuedCertificates {
  readonly files: readonly NodeFile[];
  /** The place of the node's TLS key. The content is its public key. */
  readonly tlsKey: NodeFile | undefined;
  /** Each has its path in `files`, its expiry and its authority. */
  readonly credentials: readonly Credential[];
}
