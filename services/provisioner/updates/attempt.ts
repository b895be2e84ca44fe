// Turns the end of one attempt at an update or a renewal into its result, and attributes a failure to the node or the site.

import { deferrals } from '../../../shared/model/causes.ts';
import type { LastAttemptError, RunProgress } from '../cycle/run/progress.ts';
import type { RunResult } from '../cycle/run/run.ts';
import type { EventOf } from '../model/event.ts';
import type { Outcome } from '../model/outcome.ts';
import type { Update } from './steps/update-run.ts';

export type Finish = Pick<EventOf<'UPDATE_FINISHED'>, 'state'> &
  Partial<Pick<EventOf<'UPDATE_FINISHED'>, 'reason' | 'cause' | 'message' | 'profile' | 'revision'>>;

export interface Attempt {
  /** The result if no other attempt follows. */
  readonly finish: Finish;
  /** Set if another attempt may succeed. Names the side that has the fault. */
  readonly transientFault?: 'NODE' | 'SITE' | undefined;
  readonly reachedRestart?: boolean;
}

/** The node would give the same answer again, and each attempt calls the helper and the signer. */
const finalRefusals = ['ARGUMENT_INVALID', 'STORAGE_FAILED'];
const finalCodes = ['INVALID_ARGUMENT', 'OUT_OF_RANGE', 'UNIMPLEMENTED'];

const siteWaits: Readonly<Record<string, string>> = {
  HELPER_SLOT: 'the helper was busy with other nodes until the wait ended',
  SIGNER: 'the signer did not reply before the wait ended',
  CREDENTIALS: 'the signing credentials were unusable until the wait ended',
};

/** Describes a run that ended without a verdict. */
export function attemptOf(
  { outcome, lastStep }: RunResult,
  error: LastAttemptError | undefined,
  kind: Update['kind'],
  awaitsCheckIn: boolean,
): Attempt {
  // A renewal fails instead, so that the node's other credentials are renewed alone.
  const fault = kind === 'update' ? siteFaultOf(outcome, lastStep) : undefined;
  if (fault !== undefined) return { finish: failed('SITE_UNAVAILABLE', fault), transientFault: 'SITE' };
  const isFinal = finalRefusals.includes(error?.reason ?? '') || finalCodes.includes(error?.code ?? '');
  return {
    finish: finishOf(outcome, kind, awaitsCheckIn),
    transientFault: isTransient(outcome) && !isFinal ? 'NODE' : undefined,
    reachedRestart: lastStep === 'RESTART',
  };
}

/**
 * Returns the result of an update that has not reached its node by its deadline.
 *
 * @param progress undefined unless an attempt is running
 */
export function expiryOf(progress: RunProgress | undefined, last: Attempt | undefined): Finish {
  if (last?.finish.state === 'FAILED') return last.finish;
  if (progress === undefined)
    return failed(
      'SITE_UNAVAILABLE',
      'the update was queued behind others or a renewal until the wait ended; lower --batch, or raise --wait',
    );
  const { step = 'IDENTIFY', wait } = progress;
  const fault = wait && siteWaits[wait.kind];
  if (fault !== undefined) return failed('SITE_UNAVAILABLE', fault);
  if (step === 'IDENTIFY') return failed('UNREACHABLE', 'the node did not answer before the wait ended');
  return failed('TIMEOUT', `the wait ended during the step ${step}, so nothing was sent`);
}

function siteFaultOf(outcome: Outcome, step: RunResult['lastStep']): string | undefined {
  if (outcome.kind === 'DEFERRED' && ['SIGNER', 'ENROLMENT'].includes(deferrals[outcome.cause].deferredBy))
    return outcome.message;
  if (outcome.kind === 'CANCELLED' && outcome.cause === 'NO_LEASE')
    return "the node's owner has no cluster lease";
  const hasTimedOut = outcome.kind === 'FAILED' && outcome.reason === 'RUN_TIMEOUT';
  return hasTimedOut && step === 'CREDENTIALS' ? siteWaits.CREDENTIALS : undefined;
}

export function failed(reason: string, message: string): Finish {
  return { state: 'FAILED', reason, message };
}

function finishOf(outcome: Outcome, kind: Update['kind'], awaitsCheckIn: boolean): Finish {
  if (awaitsCheckIn && outcome.kind === 'FAILED' && outcome.reason === 'UNREACHABLE')
    return failed(outcome.reason, `the node did not check in during the wait: ${outcome.message}`);
  switch (outcome.kind) {
    case 'PROVISIONED':
      return { state: 'SENT' };
    case 'FAILED':
      return { ...failed(outcome.reason, outcome.message), ...(outcome.cause && { cause: outcome.cause }) };
    case 'REFUSED':
      return failed(outcome.reason, outcome.message);
    case 'DEFERRED':
      // It keeps its own reason, because any other deferral counts against the content.
      if (outcome.cause === 'FACTS_MISSING') return failed(outcome.cause, outcome.message);
      return failed(
        kind === 'update' && outcome.cause === 'PROFILE_DEFERRED' ? 'FROZEN' : 'DEFERRED',
        outcome.message,
      );
    case 'CANCELLED':
      return failed('CANCELLED', `the run was cancelled: ${outcome.cause}`);
    case 'SKIPPED_STALE':
    case 'SUPERSEDED':
      return failed('UNREACHABLE', outcome.message);
    default:
      throw new Error(`an update cannot end as ${outcome.kind}`);
  }
}

/** Returns true if the node was not reached, or if the run gave way to something that will pass. */
function isTransient(outcome: Outcome): boolean {
  if (outcome.kind === 'PROVISIONED') return outcome.unsettled;
  if (outcome.kind === 'FAILED') return outcome.reason === 'UNREACHABLE' || outcome.reason === 'RPC_FAILED';
  if (outcome.kind === 'DEFERRED') return ['NODE', 'ENROLMENT'].includes(deferrals[outcome.cause].deferredBy);
  return outcome.kind === 'SKIPPED_STALE' || outcome.kind === 'SUPERSEDED' || outcome.kind === 'CANCELLED';
}
