// Pure functions that classify a failed node call: retry it, start the run over, or end the run.

import { maxFence } from '../../../../../shared/grpc/node-metadata.ts';
import { parseAgentReason } from '../../../../../shared/grpc/reasons.ts';
import type { StepName } from '../../../model/event.ts';
import type { CallCode, CallFailure } from '../../../model/node-agent.ts';
import type { FailureReason, Outcome } from '../../../model/outcome.ts';
import { rejectionCause } from '../../../model/outcome.ts';

export type RetryDecision =
  /** Retry after at least `waitMs`. */
  | { readonly kind: 'RETRY'; readonly waitMs: number }
  /** The node rejected the proof. Retry immediately with the next secret. */
  | { readonly kind: 'NEXT_TOKEN' }
  /** Take the node over from an abandoned higher fence. Retry immediately with `fence`. */
  | { readonly kind: 'OVERTAKE'; readonly fence: bigint }
  /** The node has rebooted. The outcome depends on the calls that reached the previous boot. */
  | { readonly kind: 'REBOOTED' }
  /**
   * The cached node data is invalid. Start over, or end with `outcome` if the run has already started over.
   */
  | { readonly kind: 'START_OVER'; readonly outcome: Outcome }
  | { readonly kind: 'END'; readonly outcome: Outcome };

export interface RetryContext {
  readonly step: StepName;
  readonly hasNextToken: boolean;
  readonly atFirstFencedCall: boolean;
  /** True if the run may overtake a fence that is far ahead of the clock. */
  readonly force: boolean;
  /** Wall clock, Unix milliseconds. */
  readonly now: number;
  /** How long this call has been failing with LOCKED. */
  readonly lockedForMs: number;
}

/** A longer RetryInfo delay defers the run. Also limits the total wait for a LOCKED node. */
const maxWaitMs = 5_000;
const idleBeforeOvertakenSeconds = 30;
const farAheadMs = 24 * 3_600_000;

/** The outcome if another provisioner has taken the node over. */
export const takenOver: Outcome = {
  kind: 'SUPERSEDED',
  by: 'FENCE',
  message: 'another provisioner of this site has taken over the node with a higher fence',
};

/** The outcome if the node is stopping or restarting for a reason other than this run. */
export const aboutToStop: Outcome = {
  kind: 'DEFERRED',
  cause: 'NODE_DEFERRED',
  message: 'the node is about to stop or to restart',
  retryAfterMs: undefined,
};

const superseded: RetryDecision = { kind: 'END', outcome: takenOver };

/** Returns true if the call may have taken effect despite the failure. */
export function mayHaveHadEffect(failure: CallFailure): boolean {
  switch (failure.kind) {
    case 'NOT_SENT':
    case 'KEY_REFUSED':
      return false;
    case 'STATUS':
      // An agent returns its other reasons before it changes anything.
      return failure.reason === 'STORAGE_FAILED' || parseAgentReason(failure.reason) === undefined;
    case 'REPLY_INVALID':
    case 'REPLY_TOO_LARGE':
      return true;
  }
}

/** Returns true if the failure shows that the node accepted the run's fence. */
export function showsFenceAccepted(failure: CallFailure): boolean {
  if (failure.kind !== 'STATUS') return failure.kind !== 'NOT_SENT';
  return ['ARGUMENT_INVALID', 'KEY_CHANGED', 'PROVISIONING_ENABLED'].includes(failure.reason);
}

/** Returns true if the certificate did not match. Each boot has its own, so the run's boot did not answer. */
export function showsAnotherCertificate(failure: CallFailure): boolean {
  return failure.kind === 'NOT_SENT' && failure.anotherCertificate === true;
}

/** Returns true if the node is alive, but waits for a place in discovery's pool of call-home streams. */
export function awaitsStream(failure: CallFailure): boolean {
  return failure.kind === 'NOT_SENT' && failure.awaitsStream === true;
}

/** Returns true if the failure may invalidate the cached node data. */
export function invalidatesCache(failure: CallFailure): boolean {
  return failure.kind === 'STATUS' && ['KEY_CHANGED', 'STALE_FENCE', 'LOCKED'].includes(failure.reason);
}

/** Returns true if the operation itself failed, as opposed to a check of identity, state or ownership. */
export function isOperationFailure(failure: CallFailure): boolean {
  if (failure.kind !== 'STATUS') return true;
  const reason = parseAgentReason(failure.reason);
  return reason === undefined || reason === 'ARGUMENT_INVALID' || failure.reason === 'STORAGE_FAILED';
}

/** Returns true if a retry may succeed. */
export function isTransient(failure: CallFailure): boolean {
  if (failure.kind === 'NOT_SENT') return isTransientCode(failure.code);
  if (failure.kind !== 'STATUS') return false;
  if (failure.code === 'RESOURCE_EXHAUSTED') return failure.retryAfterMs !== undefined;
  if (failure.code === 'ABORTED') return failure.reason === 'LOCKED';
  return isTransientCode(failure.code);
}

function isTransientCode(code: CallCode): boolean {
  return code === 'UNAVAILABLE' || code === 'DEADLINE_EXCEEDED' || code === 'UNKNOWN' || code === 'INTERNAL';
}

/** Decides how to handle a failed attempt. The caller enforces the attempt limit. */
export function classifyFailure(failure: CallFailure, context: RetryContext): RetryDecision {
  const { step, hasNextToken, lockedForMs } = context;
  const failed: RetryDecision = { kind: 'END', outcome: failedBy(failure, step) };
  if (showsAnotherCertificate(failure)) return { kind: 'REBOOTED' };
  // The node has done nothing wrong, and is sighted again when it gets its stream back.
  if (step === 'IDENTIFY' && awaitsStream(failure)) {
    return { kind: 'END', outcome: { kind: 'SKIPPED_STALE', message: failure.message } };
  }
  if (failure.kind !== 'STATUS') return isTransient(failure) ? { kind: 'RETRY', waitMs: 0 } : failed;
  switch (failure.reason) {
    case 'REBOOTED':
      return { kind: 'REBOOTED' };
    case 'PROOF_INVALID':
      return hasNextToken ? { kind: 'NEXT_TOKEN' } : failed;
    case 'STALE_FENCE':
      return classifyStaleFence(failure.metadata, context);
    case 'STOPPING':
      return { kind: 'END', outcome: aboutToStop };
    case 'KEY_CHANGED':
      // At RESTART the configuration is already committed, and starting over would not undo that.
      return step === 'RESTART' ? failed : { kind: 'START_OVER', outcome: failedBy(failure, step) };
  }
  if (!isTransient(failure)) return failed;
  const waitMs = failure.retryAfterMs ?? 0;
  // RESTART is never deferred, so that a reachable node is not left configured but not restarted.
  if (waitMs > maxWaitMs && step !== 'RESTART') {
    const message = describe(failure);
    return {
      kind: 'END',
      outcome: { kind: 'DEFERRED', cause: 'NODE_DEFERRED', message, retryAfterMs: waitMs },
    };
  }
  if (failure.reason === 'LOCKED' && lockedForMs + waitMs > maxWaitMs) return failed;
  return { kind: 'RETRY', waitMs: Math.min(waitMs, maxWaitMs) };
}

function classifyStaleFence(
  metadata: Readonly<Record<string, string>>,
  { atFirstFencedCall, force, now }: RetryContext,
): RetryDecision {
  const seen = /^\d{1,19}$/.test(metadata.fence ?? '') ? BigInt(metadata.fence ?? '') : undefined;
  const idle = /^\d{1,12}(?:\.\d+)?$/.test(metadata.idle_seconds ?? '') ? Number(metadata.idle_seconds) : 0;
  if (!atFirstFencedCall || seen === undefined) return superseded;
  const farAhead = seen > BigInt(Math.trunc(now)) + BigInt(farAheadMs);
  if (seen >= maxFence || (farAhead && !force)) {
    const message = `the node has seen fence ${seen}, more than a day ahead of the clock`;
    return { kind: 'END', outcome: { kind: 'FAILED', reason: 'FENCE_AHEAD', message } };
  }
  if (farAhead || idle >= idleBeforeOvertakenSeconds) return { kind: 'OVERTAKE', fence: seen + 1n };
  return superseded;
}

/** Returns the FAILED outcome for a call failure. */
export function failedBy(failure: CallFailure, step: StepName): Outcome {
  const reason = failureReason(failure, step);
  const failed = { kind: 'FAILED', reason, message: describe(failure) } as const;
  const isInvalid = failure.kind === 'STATUS' && failure.code === 'INVALID_ARGUMENT';
  const isRejected = step === 'CONFIGURE' && reason === 'RPC_FAILED' && isInvalid;
  return isRejected ? { ...failed, cause: rejectionCause } : failed;
}

function failureReason(failure: CallFailure, step: StepName): FailureReason {
  switch (failure.kind) {
    case 'REPLY_INVALID':
      return 'REPLY_INVALID';
    case 'KEY_REFUSED':
      return failure.reason;
    case 'REPLY_TOO_LARGE':
      return 'MESSAGE_TOO_LARGE';
    case 'NOT_SENT':
      return step === 'IDENTIFY' ? 'UNREACHABLE' : 'RPC_FAILED';
    case 'STATUS':
      break;
  }
  switch (failure.reason) {
    case 'IDENTITY_MISMATCH':
    case 'NOT_PROVISIONING':
    case 'PROOF_INVALID':
    case 'KEY_CHANGED':
    case 'PROVISIONING_ENABLED':
      return failure.reason;
  }
  if (failure.code === 'RESOURCE_EXHAUSTED' && failure.retryAfterMs === undefined) return 'MESSAGE_TOO_LARGE';
  const unanswered = failure.code === 'UNAVAILABLE' || failure.code === 'DEADLINE_EXCEEDED';
  return step === 'IDENTIFY' && unanswered ? 'UNREACHABLE' : 'RPC_FAILED';
}

/** Returns a human-readable description of the failure. */
export function describe(failure: CallFailure): string {
  return failure.kind === 'STATUS' || failure.kind === 'NOT_SENT'
    ? `${failure.code}: ${failure.message}`
    : failure.message;
}
