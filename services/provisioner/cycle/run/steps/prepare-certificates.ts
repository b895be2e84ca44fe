// PREPARE_CERTIFICATES step: checks that the requested certificates can be issued, then fetches the keys to certify.

import type { WantedKeys } from '../../../model/node-agent.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { failStep, type RunContext, required, type StepResult } from '../run-context.ts';
import { certificatesToIssue } from '../sent-credentials.ts';
import { refusalOfReply } from './configure.ts';

export async function prepareCertificates(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const request = required(certificatesToIssue(run), 'the certificate request');
  const { issuer } = run.enrolment;
  const refusal =
    refusalOfReply(run) ?? required(issuer, 'the certificate issuer').check(run.task.node.identity, request);
  if (refusal !== undefined) return failStep(run, 'PREPARE_CERTIFICATES', refusal, 0);
  const fetchKeys = (wanted: WantedKeys) =>
    callNode(run, {
      step: 'PREPARE_CERTIFICATES',
      maxAttempts,
      timeoutMs: run.settings.rpcTimeoutMs,
      fenced: true,
      attempt: asCaller(run, (caller, limits) => run.agent.prepareCertificates(caller, wanted, limits)),
    });
  const result = await fetchKeys({
    tls: request.tls !== undefined,
    sshDirectory: request.ssh?.directory ?? '',
  });
  if (result.kind !== 'REPLY') return result;
  let { tries } = result;
  const namedCsrs = new Map<string, string>();
  // Each key has its own call and timeout, because a small machine takes seconds for an RSA key.
  for (const { paths, rsa } of request.named ?? []) {
    const tlsName = required(paths, "the certificate's paths").certificate;
    const named = await fetchKeys({ tls: true, tlsName, rsa, sshDirectory: '' });
    if (named.kind !== 'REPLY') return named;
    namedCsrs.set(tlsName, named.value.csrPem);
    tries = Math.max(tries, named.tries);
  }
  run.certificateKeys = { ...result.value, namedCsrs };
  return { kind: 'COMPLETED', tries };
}
