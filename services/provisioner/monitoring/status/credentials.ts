// Reports the expiry and usability of the provisioner's keys and certificates.

import type { SigningState } from '../../content/tokens/signing.ts';

export interface CredentialState {
  /** The name of the setting. */
  readonly name: string;
  /** Unix milliseconds, or undefined if it does not expire. */
  readonly expiresAt: number | undefined;
  /** Why the credential is unusable, or undefined if it is usable. */
  readonly whyNot: string | undefined;
  /** Why the credential's file is not applied, although the credential is usable. */
  readonly problem?: string;
  /** The part of a CA's `problem` that is not about its dates. */
  readonly reloadError?: string | undefined;
}

/** A file that has become invalid, so that its previous content is still in use. */
export interface StaleFile {
  /** The name of the setting. */
  readonly name: string;
  readonly problem: string;
}

/** The service's own certificate. */
export interface CertificateSource {
  readonly current: { readonly expiresAt: number };
  /** Undefined while the certificate is valid. */
  readonly expiryMessage: string | undefined;
  /** Why a changed certificate, key or CA file is not in use. */
  readonly problem?: string | undefined;
}

/** The signer of server tokens. */
export interface SignerSource {
  /** Unix seconds. */
  readonly expiresAt: number | undefined;
  /** The result of the last check of its files. Undefined before the first check. */
  readonly lastSeen: SigningState | undefined;
}

export interface CredentialSources {
  /** Undefined if TLS is off. */
  readonly certificate: CertificateSource | undefined;
  /** Undefined if server tokens are not signed. */
  readonly signer: SignerSource | undefined;
  /** Whether `jwt_signing_token` is set. */
  readonly hasSigningToken: boolean;
  readonly staleFiles?: readonly StaleFile[];
}

/** Returns one entry per configured key or certificate, and one per stale file. */
export function credentialStates({
  certificate,
  signer,
  hasSigningToken,
  staleFiles = [],
}: CredentialSources): readonly CredentialState[] {
  const states: CredentialState[] = staleFiles.map((file) => ({
    ...file,
    expiresAt: undefined,
    whyNot: undefined,
  }));
  if (certificate !== undefined) {
    const { current, expiryMessage: whyNot, problem } = certificate;
    states.push({ name: 'tls.cert', expiresAt: current.expiresAt, whyNot, ...(problem && { problem }) });
  }
  if (signer === undefined) return states;
  const seen = signer.lastSeen;
  const whyNot = (name: string) =>
    seen?.kind === 'UNUSABLE' && seen.setting === name ? seen.why : undefined;
  states.push({ name: 'jwt_signing_key', expiresAt: undefined, whyNot: whyNot('jwt_signing_key') });
  if (hasSigningToken) {
    const expiresAt = signer.expiresAt === undefined ? undefined : signer.expiresAt * 1000;
    states.push({ name: 'jwt_signing_token', expiresAt, whyNot: whyNot('jwt_signing_token') });
  }
  return states;
}
