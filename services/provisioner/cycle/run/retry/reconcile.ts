// Pure functions that work out the result of a call whose reply was lost, from the node's run status.

import type { CallFailure, RunStatus } from '../../../model/node-agent.ts';
import type { Outcome } from '../../../model/outcome.ts';
import { aboutToStop, isTransient, takenOver } from './retry-policy.ts';

/** The state of a node that has rebooted. */
export type AfterReboot =
  | { readonly kind: 'PROVISIONING' }
  /** The node started with the configuration that the run committed. */
  | { readonly kind: 'CONFIRMED'; readonly configurationDigest: string }
  | { readonly kind: 'UNKNOWN' };

/** The result of GetRunStatus. */
export type StatusAnswer =
  | { readonly kind: 'STATUS'; readonly status: RunStatus }
  | { readonly kind: 'REBOOTED'; readonly into: AfterReboot }
  | { readonly kind: 'FAILED'; readonly failure: CallFailure };

export type Reconciliation =
  /** The call took effect. */
  | { readonly kind: 'DONE' }
  /** The call had no effect, so a retry is safe. */
  | { readonly kind: 'NOT_DONE' }
  /** The node is still executing the call. A retry waits for the same operation. */
  | { readonly kind: 'IN_PROGRESS' }
  | { readonly kind: 'END'; readonly outcome: Outcome }
  /** The result is unknown. `retryable` is true if another status query may succeed. */
  | { readonly kind: 'UNANSWERED'; readonly failure: CallFailure; readonly retryable: boolean };

/** @param configurationDigest hex digest of the configuration sent to the node */
export function reconcileConfigure(answer: StatusAnswer, configurationDigest: string): Reconciliation {
  switch (answer.kind) {
    case 'FAILED':
      return unanswered(answer.failure);
    case 'REBOOTED':
      return startedWith(answer.into, configurationDigest)
        ? { kind: 'END', outcome: { kind: 'PROVISIONED', unsettled: false } }
        : supersededByBoot();
    case 'STATUS':
      break;
  }
  const { stage, configurationDigest: committed } = answer.status;
  switch (stage) {
    case 'CONFIGURED':
    case 'RESTARTING':
    case 'CONFIRMED':
      return committed === configurationDigest ? { kind: 'DONE' } : digestMismatch(committed);
    case 'STOPPING':
      return { kind: 'END', outcome: aboutToStop };
    case 'NONE':
    case 'KEYED':
    case 'UPGRADING':
    case 'UPGRADED':
    case 'FAILED':
      return { kind: 'NOT_DONE' };
  }
}

/**
 * @param sent whether an earlier Restart of this run may have reached the node
 * @param configurationDigest hex digest of the configuration sent to the node
 */
export function reconcileRestart(
  answer: StatusAnswer,
  { configurationDigest, sent }: { readonly configurationDigest: string; readonly sent: boolean },
): Reconciliation {
  switch (answer.kind) {
    case 'FAILED':
      return unanswered(answer.failure);
    case 'REBOOTED':
      if (!sent) {
        return startedWith(answer.into, configurationDigest) ? { kind: 'DONE' } : supersededByBoot();
      }
      return answer.into.kind === 'PROVISIONING' ? restartedUnconfigured() : { kind: 'DONE' };
    case 'STATUS':
      break;
  }
  switch (answer.status.stage) {
    case 'RESTARTING':
    case 'CONFIRMED':
      return { kind: 'DONE' };
    case 'STOPPING':
      return { kind: 'END', outcome: aboutToStop };
    case 'NONE':
    case 'KEYED':
    case 'CONFIGURED':
    case 'UPGRADING':
    case 'UPGRADED':
    case 'FAILED':
      return { kind: 'NOT_DONE' };
  }
}

/**
 * A node restarts after an upgrade, so a new boot counts as success. The next run checks the version.
 *
 * @param sent whether an earlier UpdateRelease of this run may have reached the node
 */
export function reconcileUpdateRelease(answer: StatusAnswer, sent: boolean): Reconciliation {
  switch (answer.kind) {
    case 'FAILED':
      return unanswered(answer.failure);
    case 'REBOOTED':
      return sent ? { kind: 'DONE' } : supersededByBoot();
    case 'STATUS':
      break;
  }
  switch (answer.status.stage) {
    case 'UPGRADING':
      return { kind: 'IN_PROGRESS' };
    case 'UPGRADED':
      return { kind: 'DONE' };
    case 'RESTARTING':
    case 'CONFIRMED':
    case 'STOPPING':
      return { kind: 'END', outcome: aboutToStop };
    case 'NONE':
    case 'KEYED':
    case 'CONFIGURED':
    case 'FAILED':
      return { kind: 'NOT_DONE' };
  }
}

/** A new boot has not received the Shutdown call, so it supersedes the run. */
export function reconcileShutdown(answer: StatusAnswer): Reconciliation {
  switch (answer.kind) {
    case 'FAILED':
      return unanswered(answer.failure);
    case 'REBOOTED':
      return supersededByBoot();
    case 'STATUS':
      return { kind: answer.status.stage === 'STOPPING' ? 'DONE' : 'NOT_DONE' };
  }
}

function startedWith(into: AfterReboot, configurationDigest: string): boolean {
  return into.kind === 'CONFIRMED' && into.configurationDigest === configurationDigest;
}

function unanswered(failure: CallFailure): Reconciliation {
  if (failure.kind === 'STATUS' && failure.reason === 'STALE_FENCE') {
    return { kind: 'END', outcome: takenOver };
  }
  return { kind: 'UNANSWERED', failure, retryable: isTransient(failure) };
}

function supersededByBoot(): Reconciliation {
  const message = 'the node has rebooted';
  return { kind: 'END', outcome: { kind: 'SUPERSEDED', by: 'BOOT', message } };
}

function restartedUnconfigured(): Reconciliation {
  const message = 'the node restarted, but is in provisioning mode again';
  return { kind: 'END', outcome: { kind: 'FAILED', reason: 'RESTARTED_UNCONFIGURED', message } };
}

function digestMismatch(committed: string): Reconciliation {
  const message = `the node committed a different configuration than it was sent (digest ${committed || 'missing'})`;
  return { kind: 'END', outcome: { kind: 'FAILED', reason: 'REPLY_INVALID', message } };
}
