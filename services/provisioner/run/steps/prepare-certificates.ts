// PREPARE_CERTIFICATES step: checks that the requested certificates can be issued, then fetches the keys to certify.

import { configurationRefusal } from '../decision.js';
import { asCaller, callNode } from '../retry/retry-loop.js';
import { failStep, type RunContext, required, type StepResult } from '../run-context.js';
import { certificatesToIssue } from '../sent-credentials.js';

export async function prepareCertificates(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const reply = required(run.reply, "the helper's reply");
  const request = required(certificatesToIssue(run), 'the certificate request');
  const { certificateGuard, issuer } = run.enrolment;
  const refusal =
    configurationRefusal(reply, required(run.node, 'the node').features, certificateGuard) ??
    required(issuer, 'the certificate issuer').check(run.task.node.identity, request);
  if (refusal !== undefined) return failStep(run, 'PREPARE_CERTIFICATES', refusal, 0);
  const wanted = { tls: request.tls !== undefined, sshDirectory: request.ssh?.directory ?? '' };
  const result = await callNode(run, {
    step: 'PREPARE_CERTIFICATES',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.prepareCertificates(caller, wanted, limits)),
  });
  if (result.kind !== 'REPLY') return result;
  run.certificateKeys = result.value;
  return { kind: 'COMPLETED', tries: result.tries };
}
