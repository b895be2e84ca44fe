// SHUTDOWN step: shuts the node down at the helper's request. If the node refuses, the step only logs a
// warning.

import type { Outcome } from '../../../model/outcome.ts';
import { helperMessage } from '../decision.ts';
import { reconcileShutdown } from '../retry/reconcile.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { describe } from '../retry/retry-policy.ts';
import { type RunContext, required, type StepResult } from '../run-context.ts';

export async function shutDown(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const message = helperMessage(required(run.reply, "the helper's reply"));
  if (message === '')
    warn(run, 'shutdown_reason_missing', 'the helper requested a shutdown without a reason');
  const outcome: Outcome = { kind: 'SHUT_DOWN', message };
  const result = await callNode(run, {
    step: 'SHUTDOWN',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.shutdown(caller, limits)),
    reconciler: { done: undefined, decide: reconcileShutdown, unsettled: () => outcome },
  });
  if (result.kind === 'REPLY') return { kind: 'COMPLETED', tries: result.tries, outcome };
  if (result.kind === 'ENDED' && result.failure !== undefined && result.failure.kind !== 'NOT_SENT') {
    if (result.outcome.kind !== 'FAILED') return result;
    warn(run, 'shutdown_refused', `the node refused to shut down: ${describe(result.failure)}`);
    return { kind: 'ENDED', outcome };
  }
  return result;
}

function warn(run: RunContext, event: string, message: string): void {
  const fields = { identity: run.task.node.identity, run_id: run.session.runId, step: 'SHUTDOWN' } as const;
  run.log.warn({ event, ...fields }, message);
}
