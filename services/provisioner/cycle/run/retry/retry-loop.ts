// The retry loop for every call that a step makes to its node. Handles cancellation, deadlines, backoff and
// the reconciliation of lost replies.

import { backoffMs } from '../../../../../shared/async/backoff.ts';
import type { StepName } from '../../../model/event.ts';
import type { Caller, CallFailure, CallLimits } from '../../../model/node-agent.ts';
import type { Outcome } from '../../../model/outcome.ts';
import type { NodeRpc } from '../../node-client/node-client.ts';
import { type RunContext, reportFailedAttempt } from '../run-context.ts';
import { wait } from '../wait.ts';
import { attemptOnce, minAttemptMs } from './attempt.ts';
import type { Reconciliation, StatusAnswer } from './reconcile.ts';
import {
  classifyFailure,
  describe,
  failedBy,
  invalidatesCache,
  mayHaveHadEffect,
  showsAnotherCertificate,
  showsFenceAccepted,
} from './retry-policy.ts';
import { inspectAfterReboot, queryRunStatus } from './run-status.ts';

const backoff = { initialMs: 500, maxMs: 5_000 };

/** Calls the node, with retries. */
export function callNode<T>(run: RunContext, call: NodeCall<T>): Promise<CallResult<T>> {
  return new RetryLoop(run, call).run();
}

class RetryLoop<T> {
  readonly #run: RunContext;
  readonly #call: NodeCall<T>;
  #attempt = 1;
  #startedAt = 0;
  #lockedSince: number | undefined;
  /** The last failure. */
  #failure: CallFailure | undefined;
  /**
   * A failure that left the call's result unknown. Cleared if the node reports that the call had no effect.
   */
  #lost: CallFailure | undefined;
  /** True if the node reported that it is still executing the call. */
  #inProgress = false;
  /** True if any attempt may have reached the node. */
  #sent = false;
  /** The result to return if reconciliation shows that the call had no effect. */
  #resultIfNotDone: CallEnd | undefined;

  constructor(run: RunContext, call: NodeCall<T>) {
    this.#run = run;
    this.#call = call;
  }

  async run(): Promise<CallResult<T>> {
    for (;;) {
      const end = this.#mustEnd();
      if (end !== undefined) return await this.#endEarly(end);
      const lost = this.#inProgress ? undefined : this.#lost;
      const result = lost === undefined ? await this.#try() : await this.#reconcileLost(lost);
      if (result !== undefined) return result;
    }
  }

  /** Returns the call's result if the run is cancelled or out of time. */
  #mustEnd(): CallEnd | undefined {
    const { cancellation } = this.#run;
    if (cancellation.end !== undefined) return { kind: 'ENDED', outcome: cancellation.end };
    if (this.#failure === undefined || this.#hasTime) return undefined;
    return this.#lost === undefined ? this.#failed(this.#failure) : this.#unsettled(this.#lost);
  }

  get #hasTime(): boolean {
    return this.#run.cancellation.timeLeftMs(this.#call.step) >= minAttemptMs;
  }

  /** Ends a cancelled call. If a reply was lost, queries the node exactly once to learn the result. */
  async #endEarly(end: CallEnd): Promise<CallResult<T>> {
    const lost = this.#lost;
    // A confirmed node needs no reconciliation.
    if (lost === undefined || this.#run.cancellation.end?.kind === 'PROVISIONED') return end;
    if (!this.#hasTime) return this.#unsettled(lost);
    return (await this.#reconcileLost(lost, end)) ?? end;
  }

  /**
   * Queries the node for the result of an attempt whose reply was lost.
   *
   * @param end the result to return if the call had no effect; undefined if a retry is allowed
   */
  async #reconcileLost(lost: CallFailure, end?: CallEnd): Promise<CallResult<T> | undefined> {
    const { reconciler, step } = this.#call;
    if (reconciler === undefined) return this.#failed(lost);
    this.#startedAt = this.#run.clock.monotonic();
    const answer = await queryRunStatus(this.#run, step);
    if (answer.kind === 'ABORTED') return undefined;
    if (answer.kind === 'FAILED') this.#invalidateCacheAfter(answer.failure);
    const reconciliation = reconciler.decide(answer, this.#sent);
    const mayRetry = end === undefined && this.#attempt < this.#call.maxAttempts;
    switch (reconciliation.kind) {
      case 'UNANSWERED':
        this.#report(reconciliation.failure, reconciliation.retryable && mayRetry, 'GetRunStatus: ');
        return reconciliation.retryable && mayRetry ? await this.#backOff(0) : this.#unanswered(lost);
      case 'IN_PROGRESS':
        // No further backoff: the one before this query also counts for the retry.
        if (end !== undefined || this.#attempt > this.#call.maxAttempts) {
          return {
            kind: 'REPLY',
            value: reconciler.done,
            tries: Math.min(this.#attempt, this.#call.maxAttempts),
          };
        }
        this.#inProgress = true;
        return undefined;
      case 'NOT_DONE':
        this.#lost = undefined;
        return end ?? this.#resultIfNotDone;
      case 'DONE':
      case 'END':
        return this.#resultOf(reconciliation);
    }
  }

  /** Ends a call whose status query failed. A sighting of a new boot counts as a REBOOTED answer. */
  #unanswered(lost: CallFailure): CallResult<T> {
    const { reconciler } = this.#call;
    const { end } = this.#run.cancellation;
    const rebooted: StatusAnswer = { kind: 'REBOOTED', into: { kind: 'UNKNOWN' } };
    const isSuperseded = end?.kind === 'SUPERSEDED' && reconciler !== undefined;
    const result = isSuperseded ? this.#resultOf(reconciler.decide(rebooted, this.#sent)) : undefined;
    return result ?? this.#unsettled(lost);
  }

  async #try(): Promise<CallResult<T> | undefined> {
    const { step, rpc, timeoutMs, reconciler, attempt } = this.#call;
    const hasEffects = reconciler !== undefined;
    this.#startedAt = this.#run.clock.monotonic();
    const answer = await attemptOnce(this.#run, { step, rpc, timeoutMs, hasEffects }, attempt);
    switch (answer.kind) {
      case 'ABORTED':
        return undefined;
      case 'REPLY':
        if (this.#call.fenced) this.#run.session.markFenceAccepted();
        return { kind: 'REPLY', value: answer.value, tries: this.#attempt };
      case 'FAILED':
        return this.#handleFailure(answer.failure);
    }
  }

  async #handleFailure(failure: CallFailure): Promise<CallResult<T> | undefined> {
    const { session } = this.#run;
    const decision = this.#classifyFailure(failure);
    this.#failure = failure;
    this.#inProgress = false;
    if (this.#call.reconciler !== undefined && mayHaveHadEffect(failure)) {
      this.#lost = failure;
      this.#sent = true;
    }
    switch (decision.kind) {
      case 'NEXT_TOKEN':
        this.#report(failure, true);
        session.useNextToken();
        return undefined;
      case 'OVERTAKE':
        this.#report(failure, true);
        session.overtake(decision.fence);
        return undefined;
      case 'REBOOTED':
        this.#report(failure, false);
        return this.#rebooted(failure);
      case 'START_OVER':
        this.#report(failure, false);
        return decision;
      case 'END':
        return this.#giveUp(failure, { kind: 'ENDED', outcome: decision.outcome, failure });
      case 'RETRY':
        if (this.#attempt >= this.#call.maxAttempts) return this.#giveUp(failure, this.#failed(failure));
        this.#report(failure, this.#run.cancellation.end === undefined);
        return this.#backOff(decision.waitMs);
    }
  }

  #classifyFailure(failure: CallFailure) {
    const { session, task, node, clock } = this.#run;
    this.#invalidateCacheAfter(failure);
    const isLocked = failure.kind === 'STATUS' && failure.reason === 'LOCKED';
    this.#lockedSince = isLocked ? (this.#lockedSince ?? clock.monotonic()) : undefined;
    const decision = classifyFailure(failure, {
      step: this.#call.step,
      hasNextToken: session.hasNextToken,
      atFirstFencedCall: session.atFirstFencedCall,
      // Only this site can have set the fence of an enrolled node, with a clock that was wrong.
      force: task.force === true || node?.enrolment === 'bound',
      now: clock.now(),
      lockedForMs: clock.monotonic() - (this.#lockedSince ?? clock.monotonic()),
    });
    if (this.#call.fenced && showsFenceAccepted(failure)) session.markFenceAccepted();
    return decision;
  }

  /** Clears the cached node data if another provisioner may have made the node generate new keys. */
  #invalidateCacheAfter(failure: CallFailure): void {
    if (invalidatesCache(failure)) this.#run.fetched = undefined;
  }

  /** Stops retrying, but first reconciles a lost reply. */
  async #giveUp(failure: CallFailure, end: CallEnd): Promise<CallResult<T> | undefined> {
    this.#report(failure, false);
    if (this.#lost === undefined) return end;
    this.#resultIfNotDone = end;
    return this.#backOff(0);
  }

  async #rebooted(failure: CallFailure): Promise<CallResult<T>> {
    const { reconciler, step } = this.#call;
    const message = showsAnotherCertificate(failure)
      ? 'the node presented a different certificate: it has rebooted, or another machine has its address'
      : 'the node has rebooted';
    const outcome: Outcome = { kind: 'SUPERSEDED', by: 'BOOT', message };
    const superseded: CallEnd = { kind: 'ENDED', outcome, failure };
    if (reconciler === undefined) return superseded;
    const into = showsAnotherCertificate(failure)
      ? ({ kind: 'UNKNOWN' } as const)
      : await inspectAfterReboot(this.#run, step);
    return this.#resultOf(reconciler.decide({ kind: 'REBOOTED', into }, this.#sent)) ?? superseded;
  }

  #resultOf(reconciliation: Reconciliation): CallResult<T> | undefined {
    const { reconciler } = this.#call;
    const { end } = this.#run.cancellation;
    // A confirmation aborts the inspection of a new boot, which then looks like any other reboot.
    if (reconciliation.kind === 'END')
      return { kind: 'ENDED', outcome: end?.kind === 'PROVISIONED' ? end : reconciliation.outcome };
    if (reconciliation.kind !== 'DONE' || reconciler === undefined) return undefined;
    return { kind: 'REPLY', value: reconciler.done, tries: this.#attempt };
  }

  #failed(failure: CallFailure): CallEnd {
    return { kind: 'ENDED', outcome: failedBy(failure, this.#call.step), failure };
  }

  #unsettled(lost: CallFailure): CallEnd {
    const outcome = this.#call.reconciler?.unsettled(lost) ?? failedBy(lost, this.#call.step);
    return { kind: 'ENDED', outcome, failure: lost };
  }

  /**
   * Waits with jittered exponential backoff. A change in the run's cancellation state ends the wait early.
   */
  async #backOff(waitMs: number): Promise<undefined> {
    const { random } = this.#run;
    const wanted = Math.max(waitMs, backoffMs(this.#attempt, backoff, random));
    const delayMs = Math.min(wanted, this.#run.cancellation.timeLeftMs(this.#call.step) / 4);
    this.#attempt += 1;
    this.#run.progress.waitToRetry(this.#attempt, delayMs);
    await wait(this.#run, delayMs);
  }

  #report(failure: CallFailure, willRetry: boolean, prefix = ''): void {
    const { step } = this.#call;
    const isAnswer = failure.kind === 'STATUS' || failure.kind === 'NOT_SENT';
    reportFailedAttempt(this.#run, {
      step,
      attempt: this.#attempt,
      code: isAnswer ? failure.code : '',
      reason: failure.kind === 'STATUS' ? failure.reason : isAnswer ? '' : reasonOf(failure, step),
      message: `${prefix}${describe(failure)}`,
      willRetry,
      durationMs: this.#run.clock.monotonic() - this.#startedAt,
    });
  }
}

function reasonOf(failure: CallFailure, step: StepName): string {
  const outcome = failedBy(failure, step);
  return outcome.kind === 'FAILED' ? outcome.reason : '';
}

/** Wraps a call so that each attempt uses the session's current fence and secret. */
export function asCaller<T>(
  run: RunContext,
  call: (caller: Caller, limits: CallLimits) => Promise<T>,
): (limits: CallLimits) => Promise<T> {
  return (limits) => call(run.session.caller(), limits);
}

export interface NodeCall<T> {
  readonly step: StepName;
  /** Default: the step's main RPC. */
  readonly rpc?: NodeRpc;
  readonly maxAttempts: number;
  readonly timeoutMs: number;
  readonly attempt: (limits: CallLimits) => Promise<T>;
  /** Whether the call carries the run ID and fence. False only in the steps IDENTIFY and ENROL. */
  readonly fenced: boolean;
  /** Set for calls that change the node. Resolves a lost reply. */
  readonly reconciler?: Reconciler<T>;
}

export interface Reconciler<T> {
  /** The value to return if reconciliation shows that the call succeeded. */
  readonly done: T;
  /** @param sent whether an earlier attempt may have reached the node */
  readonly decide: (answer: StatusAnswer, sent: boolean) => Reconciliation;
  /** Returns the run's outcome if the call's result stays unknown. */
  readonly unsettled: (lost: CallFailure) => Outcome;
}

export type CallResult<T> = { readonly kind: 'REPLY'; readonly value: T; readonly tries: number } | CallEnd;

/** The call did not succeed, which ends its step. `failure` is set if a failed attempt was the cause. */
export type CallEnd =
  | { readonly kind: 'ENDED'; readonly outcome: Outcome; readonly failure?: CallFailure }
  | { readonly kind: 'START_OVER'; readonly outcome: Outcome };
