// RESTART step: restarts the node into its new configuration. Always attempted after a successful Configure.

import { reconcileRestart } from '../retry/reconcile.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { type RunContext, required, type StepResult } from '../run-context.ts';

export async function restart(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const configurationDigest = required(run.configurationDigest, 'the configuration');
  const { restartSplayMs, rpcTimeoutMs } = run.settings;
  const result = await callNode(run, {
    step: 'RESTART',
    maxAttempts,
    timeoutMs: rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.restart(caller, restartSplayMs, limits)),
    reconciler: {
      done: undefined,
      // A node drops an update if it reboots before it accepts Restart. The next attempt reads its installed run.
      decide: (answer, sent) => reconcileRestart(answer, { configurationDigest, sent: sent && !run.update }),
      unsettled: () => ({ kind: 'PROVISIONED', unsettled: true }),
    },
  });
  if (result.kind !== 'REPLY') return result;
  return { kind: 'COMPLETED', tries: result.tries, outcome: { kind: 'PROVISIONED', unsettled: false } };
}
