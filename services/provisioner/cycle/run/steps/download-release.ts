// UPDATE_RELEASE step of a managed node: has the node download its agent release. If that takes long, the run ends
// before any certificate is issued, and a later run continues.

import type { DownloadProgress } from '../../../../../shared/model/agent-upgrade.ts';
import { downloadDeferral } from '../../../model/agent-upgrade.ts';
import { namesSupportedAgent } from '../decision.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { type RunContext, required, type StepResult } from '../run-context.ts';
import { wait } from '../wait.ts';

/** Enough for a fast link, which then needs only one run. The run holds a worker meanwhile. */
const maxWaitMs = 10_000;
const pollMs = 500;
const retryAfterMs = 20_000;

/** An agent without the feature downloads the release during its activation. */
export function needsDownload({ node, reply }: RunContext): boolean {
  return node?.features.downloads === true && reply !== undefined && namesSupportedAgent(reply);
}

export function downloadOrDefer(run: RunContext, maxAttempts: number): Promise<StepResult> {
  return downloadRelease(run, maxAttempts, (progress) => ({
    kind: 'ENDED',
    outcome: {
      kind: 'DEFERRED',
      cause: 'AGENT_DOWNLOADING',
      message: downloadDeferral(progress),
      retryAfterMs,
    },
  }));
}

/** @param ifSlow returns the step's result if the download is still in progress */
export async function downloadRelease<Result>(
  run: RunContext,
  maxAttempts: number,
  ifSlow: (progress: DownloadProgress) => Result,
): Promise<StepResult | Result> {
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
    if (run.clock.monotonic() >= deadline) return ifSlow(progress);
    await wait(run, pollMs);
  }
}
