// GENERATE_KEY step: the node generates an ed25519 key and proves possession by signing a single-purpose
// challenge.

import { verifyChallenge } from '../../../../../shared/trust/challenge.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { cacheFetched, failStep, type RunContext, type StepResult } from '../run-context.ts';

export async function generateKey(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const cached = run.fetched?.key;
  if (cached !== undefined) {
    run.key = cached;
    return { kind: 'SKIPPED' };
  }
  const startedAt = run.clock.monotonic();
  const result = await callNode(run, {
    step: 'GENERATE_KEY',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, async (caller, limits) => {
      // Each attempt has a new nonce, so that an earlier reply cannot be replayed.
      const nonce = run.newNonce();
      return { nonce, key: await run.agent.generateKey(caller, nonce, limits) };
    }),
  });
  if (result.kind !== 'REPLY') return result;
  const { nonce, key } = result.value;
  const { identity } = run.task.node;
  if (!verifyChallenge({ identity, runId: run.session.runId, nonce }, key.publicKey, key.signature)) {
    const message = "the node's challenge signature does not match its ed25519 public key";
    const outcome = { kind: 'FAILED', reason: 'KEY_PROOF_INVALID', message } as const;
    return failStep(run, 'GENERATE_KEY', outcome, run.clock.monotonic() - startedAt);
  }
  run.key = key;
  cacheFetched(run, { key });
  return { kind: 'COMPLETED', tries: result.tries };
}
