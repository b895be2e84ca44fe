// UPDATE_RELEASE step of a managed node: has the node download its agent release. If that takes long, the run ends
// before any certificate is issued, and a later run continues.

import { downloadDeferral } from '../../../model/agent-upgrade.js';
import { asCaller, callNode } from '../retry/retry-loop.js';
import { type RunContext, required, type StepResult } from '../run-context.js';
import { wait } from '../wait.js';
import { endUpdate } from './update-verdict.js';

/** Enough for a fast link, which then needs only one run. The run holds a worker meanwhile. */
const maxWaitMs = 10_000;
const pollMs = 500;
const retryAfterMs = 20_000;

/** Older agents download the release during their activation. */
export function needsDownload({ node, reply }: RunContext): boolean {
  return node?.features.downloads === true && reply?.managed?.agent_release !== undefined;
}

export async function downloadRelease(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const release = required(run.reply?.managed?.agent_release, 'the agent release');
  const deadline = run.clock.monotonic() + maxWaitMs;
  for (;;) {
    const result = await callNode(run, {
      step: 'UPDATE_RELEASE',
      maxAttempts,
      timeoutMs: run.settings.rpcTimeoutMs,
      fenced: true,
      attempt: asCaller(run, async (caller, limits) => run.agent.downloadRelease?.(caller, release, limits)),
    });
    if (result.kind !== 'REPLY') return result;
    const progress = result.value;
    if (progress === undefined) return { kind: 'COMPLETED', tries: result.tries };
    if (run.clock.monotonic() >= deadline) {
      if (run.task.update !== undefined) return endUpdate({ kind: 'DOWNLOADING', progress });
      const message = downloadDeferral(progress);
      return {
        kind: 'ENDED',
        outcome: { kind: 'DEFERRED', cause: 'AGENT_DOWNLOADING', message, retryAfterMs },
      };
    }
    await wait(run, pollMs);
  }
}
