// Defines the errors that end the update of a binding without a change, and converts them to a run's outcome.

import { messageOf } from '../../../../shared/errors.ts';
import { proofOutdated, type Rejection } from '../../model/binding.ts';
import type { DeferralCause, FailureReason } from '../../model/outcome.ts';
import type { ProofDue } from '../../model/run-bindings.ts';

const storeRetryMs = 5_000;

export class RejectedError extends Error {
  override readonly name = 'RejectedError';
  readonly reason: FailureReason | 'APPROVAL_REQUIRED' | 'ENROLMENT_CLOSED' | 'ISSUER_UNAVAILABLE';

  constructor({ reason, message }: Pick<RejectedError, 'reason' | 'message'>) {
    super(message);
    this.reason = reason;
  }
}

/** A proof is slow, so it must not hold up the name's other updates. */
export class ProofDueError extends Error {
  override readonly name = 'ProofDueError';
  readonly due: ProofDue;

  constructor(due: ProofDue) {
    super(due.kind);
    this.due = due;
  }
}

/** These reasons are given only after the token has been checked. */
export function waitsForOperator(reason: string): reason is 'APPROVAL_REQUIRED' | 'ENROLMENT_CLOSED' {
  return reason === 'APPROVAL_REQUIRED' || reason === 'ENROLMENT_CLOSED';
}

/** Waiting for an operator, the store or an issuer does not count against the node. */
export function toRejection(error: unknown): Rejection {
  if (error instanceof ProofDueError) return proofOutdated;
  if (!(error instanceof RejectedError))
    return deferral(
      'STORE_UNAVAILABLE',
      `cannot use the store of bindings: ${messageOf(error)}`,
      storeRetryMs,
    );
  const { reason, message } = error;
  if (waitsForOperator(reason) || reason === 'ISSUER_UNAVAILABLE')
    return deferral(reason, message, undefined);
  return { kind: 'FAILED', reason, message };
}

/** @param retryAfterMs undefined retries at the next sighting */
export function deferral(cause: DeferralCause, message: string, retryAfterMs: number | undefined): Rejection {
  return { kind: 'DEFERRED', cause, message, retryAfterMs };
}
