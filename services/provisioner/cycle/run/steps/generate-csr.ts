// GENERATE_CSR step: fetches a certificate signing request and validates its key and names. The
// request is never cached, because an earlier one may already have been signed.

import { checkCsr } from '../../../content/csr/csr.ts';
import { CsrError } from '../../../content/csr/csr-error.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { failStep, type RunContext, type StepResult } from '../run-context.ts';

export async function generateCsr(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const startedAt = run.clock.monotonic();
  const { identity } = run.task.node;
  const result = await callNode(run, {
    step: 'GENERATE_CSR',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.generateCsr(caller, identity, limits)),
  });
  if (result.kind !== 'REPLY') return result;
  const { denyList, allowedNames = [] } = run.enrolment;
  try {
    // Use the public key in the request, not the one that the node sent alongside it.
    const { publicKeyPem, dnsNames } = checkCsr(result.value.csrPem, identity, denyList, allowedNames);
    run.csr = { ...result.value, publicKeyPem, dnsNames };
  } catch (error) {
    if (!(error instanceof CsrError)) throw error;
    const { reason, message } = error;
    const outcome = { kind: 'FAILED', reason, message } as const;
    return failStep(run, 'GENERATE_CSR', outcome, run.clock.monotonic() - startedAt);
  }
  return { kind: 'COMPLETED', tries: result.tries };
}
