// Defines the bindings as a run uses them.

import type { RunId } from '../../../shared/model/identity.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import type { Applicant, Binding, Machine, NamePolicy, Rejection } from './binding.ts';
import type { CallLimits, NodeAgent } from './node-agent.ts';

/** The caller must get this proof from the machine, and enrol it again with the result. */
export type ProofDue =
  | { readonly kind: 'ATTESTATION_DUE' }
  /** `rule` is the one that the machine's token names. */
  | { readonly kind: 'JWT_DUE'; readonly rule: string | undefined };

/** A name can need one proof of each kind. */
export const maxProofs = 2;

export type EnrolResult =
  | ({ readonly kind: 'BOUND'; readonly claimsJson: string } & Pick<Binding, 'tpm' | 'join'>)
  | ProofDue
  | Rejection;

export function isProofDue(result: EnrolResult): result is ProofDue {
  return result.kind === 'ATTESTATION_DUE' || result.kind === 'JWT_DUE';
}

/** The machine that gives a proof. */
export interface Prover {
  readonly agent: NodeAgent;
  readonly applicant: Applicant;
  readonly runId: RunId;
}

/** Only `prove` rejects. */
export interface RunBindings extends NamePolicy {
  /** Binds the name if necessary, and returns the claims for the helper. */
  enrol(node: Applicant, token: Secret | undefined): Promise<EnrolResult>;
  /** Returns the applicant with the result of the proof. @throws NodeCallError; the signal's reason */
  prove(due: ProofDue, prover: Prover, limits: CallLimits): Promise<Applicant>;
  /** Checks the binding just before a delivery, and makes a provisional one permanent. */
  settle(node: Machine): Promise<Rejection | undefined>;
  /** Records that the machine has a configuration, so that revoking its token no longer stops it. */
  markConfigured(node: Machine): Promise<void>;
  /** Deletes the binding if it is provisional, and undoes an approval that still needs a proof. */
  withdraw(node: Machine): Promise<void>;
}
