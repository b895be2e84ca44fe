// ISSUE_CERTIFICATES step: signs the requested certificates, once per pass so that Configure retries are identical.

import { failStep, type RunContext, reportFailedAttempt, required, type StepResult } from '../run-context.ts';
import { certificatesToIssue } from '../sent-credentials.ts';
import { unlessCancelled } from '../wait.ts';

const step = 'ISSUE_CERTIFICATES';

export async function issueCertificates(run: RunContext): Promise<StepResult> {
  const startedAt = run.clock.monotonic();
  const issuing = required(run.enrolment.issuer, 'the certificate issuer').issue(
    run.task.node.identity,
    required(certificatesToIssue(run), 'the certificate request'),
    required(run.certificateKeys, "the node's keys"),
  );
  run.progress.waitForSigner();
  const result = await unlessCancelled(run, issuing).finally(() => run.progress.clearWait());
  const durationMs = run.clock.monotonic() - startedAt;
  switch (result?.kind) {
    case undefined:
      return { kind: 'ENDED', outcome: required(run.cancellation.end, 'the cancellation') };
    case 'FAILED':
      return failStep(run, step, result, durationMs);
    case 'UNAVAILABLE': {
      const { message } = result;
      reportFailedAttempt(run, {
        step,
        attempt: 1,
        code: '',
        reason: '',
        message,
        willRetry: false,
        durationMs,
      });
      return {
        kind: 'ENDED',
        outcome: { kind: 'DEFERRED', cause: 'SIGNER_UNAVAILABLE', message, retryAfterMs: undefined },
      };
    }
    case 'ISSUED':
      run.certificates = result;
      return { kind: 'COMPLETED', tries: 1 };
  }
}
