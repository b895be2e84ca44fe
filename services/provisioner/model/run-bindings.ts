// Defines the bindings as a run uses them.

import type { Secret } from '../../../shared/trust/secret.js';
import type { TpmSubject } from '../../../shared/trust/tpm.js';
import type { Applicant, Machine, NamePolicy, Rejection } from './binding.js';
import type { CallLimits, NodeAgent } from './node-agent.js';
import type { TpmFailure, VerifiedTpm } from './tpm.js';

export type EnrolResult =
  | { readonly kind: 'BOUND'; readonly claimsJson: string; readonly tpm?: VerifiedTpm | undefined }
  /** The caller must attest the machine, and enrol it again with the result. */
  | { readonly kind: 'ATTESTATION_DUE' }
  | Rejection;

/** Only `attest` rejects. */
export interface RunBindings extends NamePolicy {
  /** Binds the name if necessary, and returns the claims for the helper. */
  enrol(node: Applicant, token: Secret | undefined): Promise<EnrolResult>;
  /** Checks that the machine has the listed TPM. @throws NodeCallError; the signal's reason */
  attest(
    agent: NodeAgent,
    subject: TpmSubject & Machine,
    limits: CallLimits,
  ): Promise<VerifiedTpm | TpmFailure>;
  /** Checks the binding just before a delivery, and makes a provisional one permanent. */
  settle(node: Machine): Promise<Rejection | undefined>;
  /** Deletes the binding if it is provisional, and undoes an approval that still needs the TPM. */
  withdraw(node: Machine): Promise<void>;
}
