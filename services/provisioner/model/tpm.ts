// Defines how a node's TPM is queried, and the result of its attestation.

import type { Identity } from '../../../shared/model/identity.ts';
import type { TpmAlgorithm } from '../../../shared/trust/tpm.ts';

/** A TPM that a node has proved to have. Bindings and deliveries store it, so property names are a stored format. */
export interface VerifiedTpm {
  readonly ekSha256: string;
  /** True if its certificate was verified against attestation.tpm_ca. */
  readonly certified: boolean;
}

export const tpmReasons = [
  'TPM_UNAVAILABLE',
  'TPM_MISMATCH',
  'TPM_CERTIFICATE_INVALID',
  'TPM_NOT_LISTED',
] as const;

export interface TpmFailure {
  readonly reason: (typeof tpmReasons)[number];
  readonly message: string;
}

/** The reply to GetTpmKeys, not yet validated. */
export interface TpmKeys {
  readonly endorsementKeys: readonly { readonly publicArea: Buffer; readonly certificate: Buffer }[];
  readonly attestationKey: Buffer;
  readonly intermediates: Buffer;
}

export interface TpmChallenge {
  readonly algorithm: TpmAlgorithm;
  readonly credential: Buffer;
  readonly runId: string;
}

/** Decides which names need a TPM. */
export interface TpmPolicy {
  /** Returns true if the name is listed, or every name needs a TPM. */
  covers(identity: Identity): boolean;
  /** Returns the listed hash. */
  hashOf(identity: Identity): string | undefined;
}

// A slow TPM needs many seconds to derive an RSA key.
/** Each of the provisioner's two TPM calls to the agent. @limit join The call fails. */
export const attestationTimeoutMs = 120_000;

/** Returns the result as helpers and profiles see it. */
export function tpmFields(
  tpm: VerifiedTpm | null | undefined,
): { ek_sha256: string; certified: boolean } | null {
  return tpm ? { ek_sha256: tpm.ekSha256, certified: tpm.certified } : null;
}
