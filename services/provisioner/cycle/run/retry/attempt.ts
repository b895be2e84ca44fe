// Makes one attempt of a node call. Shortens the deadline during shutdown, and aborts the call if the run
// must end.

import type { Timer } from '../../../../../shared/async/clock.ts';
import { maskFailure, withoutOutput } from '../../../../../shared/masking/failure-message.ts';
import type { StepName } from '../../../model/event.ts';
import { type CallFailure, type CallLimits, NodeCallError } from '../../../model/node-agent.ts';
import { secretUseOf } from '../../../model/secret-use.ts';
import type { NodeRpc } from '../../node-client/node-client.ts';
import { rpcOf } from '../progress.ts';
import type { RunContext } from '../run-context.ts';
import { endWithFailure } from '../spans.ts';

export type Attempt<T> =
  | { readonly kind: 'REPLY'; readonly value: T }
  | { readonly kind: 'FAILED'; readonly failure: CallFailure }
  /** The run must end with the outcome in `cancellation.end`. */
  | { readonly kind: 'ABORTED' };

export interface AttemptOptions {
  readonly step: StepName;
  /** Defaults to the step's main RPC. */
  readonly rpc?: NodeRpc | undefined;
  readonly timeoutMs: number;
  /**
   * If true, interruptions do not abort the call, because its result would be unknown. A confirmation still
   * does.
   */
  readonly hasEffects: boolean;
}

/** A shorter attempt could not succeed. */
export const minAttemptMs = 50;

/** Returns half of the remaining time, so that there is time left to reconcile a lost reply. */
function attemptBudgetMs({ cancellation }: RunContext, step: StepName): number {
  return Math.max(minAttemptMs, cancellation.timeLeftMs(step) / 2);
}

/**
 * Makes one attempt.
 *
 * @throws any unexpected error; a {@link NodeCallError} is returned as FAILED instead
 */
export async function attemptOnce<T>(
  run: RunContext,
  options: AttemptOptions,
  call: (limits: CallLimits) => Promise<T>,
): Promise<Attempt<T>> {
  if (run.span === undefined) return await send(run, options, call);
  const name = `slipway.node.v1.NodeAgentService/${options.rpc ?? rpcOf[options.step]}`;
  const span = run.span.call(name, { 'slipway.attempt': run.progress.attempt });
  const { traceparent } = span;
  const result = await send(run, options, (limits) => call({ ...limits, traceparent }));
  if (result.kind === 'FAILED') endWithFailure(span, result.failure);
  else span.end({}, result.kind === 'ABORTED' ? 'CANCELLED' : undefined);
  return result;
}

async function send<T>(
  run: RunContext,
  { step, rpc, timeoutMs, hasEffects }: AttemptOptions,
  call: (limits: CallLimits) => Promise<T>,
): Promise<Attempt<T>> {
  const { cancellation, clock, progress } = run;
  const { aborter } = cancellation;
  const shouldAbort = () =>
    cancellation.end !== undefined && (!hasEffects || cancellation.end.kind === 'PROVISIONED');
  let deadlineTimer: Timer | undefined;
  const unsubscribe = cancellation.onChange(() => {
    if (shouldAbort()) aborter.abort();
    if (cancellation.timeLeftMs(step) === Number.POSITIVE_INFINITY) return;
    deadlineTimer?.cancel();
    deadlineTimer = clock.setTimer(attemptBudgetMs(run, step), () => aborter.abort());
  });
  try {
    const limits = { timeoutMs: Math.min(timeoutMs, attemptBudgetMs(run, step)), signal: aborter.signal };
    progress.waitForReply(limits.timeoutMs, rpc);
    return { kind: 'REPLY', value: await call(limits) };
  } catch (error) {
    if (error instanceof NodeCallError) return { kind: 'FAILED', failure: masked(run, error.failure) };
    if (!aborter.signal.aborted) throw error;
    return shouldAbort() ? { kind: 'ABORTED' } : { kind: 'FAILED', failure: shutdownTimeout };
  } finally {
    progress.clearWait();
    unsubscribe();
    deadlineTimer?.cancel();
  }
}

/**
 * A node's refusal could quote the configuration, or the output of its upgrade hook. That hook can read a helper's secrets
 * only on a node that was configured before.
 */
function masked({ reply, task }: RunContext, failure: CallFailure): CallFailure {
  if (failure.kind !== 'STATUS' || reply === undefined) return failure;
  if (reply.profile === undefined && task.previous !== undefined && secretUseOf(reply) !== undefined)
    return { ...failure, message: withoutOutput(failure.message) };
  if (reply.secretValues === undefined) return failure;
  const values = reply.secretValues.map(({ value }) => value.reveal());
  return { ...failure, message: maskFailure(failure.message, values) };
}

const shutdownTimeout: CallFailure = {
  kind: 'STATUS',
  code: 'DEADLINE_EXCEEDED',
  reason: '',
  metadata: {},
  retryAfterMs: undefined,
  message: 'the call was aborted because the provisioner is stopping',
};
