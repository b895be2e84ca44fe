// Defines the interface for signers of node TLS certificates.

import type { X509Certificate } from 'node:crypto';

export interface SigningRequest {
  /** Validated. It supplies only the key. */
  readonly csrPem: string;
  /** The key in the CSR (SPKI). */
  readonly publicKeyPem: string;
  /** In the form that `canonicalName` returns. */
  readonly names: readonly string[];
  readonly lifetimeMs: number;
  /** The only use to allow. */
  readonly usage?: 'server' | 'client' | undefined;
}

export interface Signer {
  /** The setting that selects this signer, for messages. */
  readonly setting: string;
  /** True if each call is a request to a server. */
  readonly isRemote?: boolean;
  /** The roots that nodes receive in ca.pem after that of their own certificate. */
  readonly otherRoots?: readonly X509Certificate[];
  /** The last known result of `authorities`. */
  readonly chain?: readonly X509Certificate[] | undefined;
  /** Returns the certificate of the CA that signs, then its issuers up to the root. @throws SignerError */
  authorities(): Promise<readonly X509Certificate[]>;
  /** Returns the new certificate, then its issuers in any order. The caller verifies them. @throws SignerError */
  sign(request: SigningRequest): Promise<readonly X509Certificate[]>;
}

/** UNAVAILABLE affects every node and defers the run. REJECTED concerns one request and fails the run. */
export class SignerError extends Error {
  override readonly name = 'SignerError';
  readonly reason: 'UNAVAILABLE' | 'REJECTED';

  constructor(reason: SignerError['reason'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** Returns true if the signer works, but has refused one request. */
export function isRejection(error: unknown): boolean {
  return error instanceof SignerError && error.reason === 'REJECTED';
}

/** The CA must not sign for nodes, and waiting does not change that. */
export class UnsuitableCaError extends SignerError {
  constructor(message: string) {
    super('UNAVAILABLE', message);
  }
}

/** Certificates start this much earlier, and signers' clocks may differ from ours by as much. */
export const clockSkewMs = 5 * 60_000;

/** A certificate that expires sooner is not worth installing. */
export const minRemainingMs = 60_000;
