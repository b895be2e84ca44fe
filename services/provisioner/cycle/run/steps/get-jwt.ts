// GET_JWT step: fetches the node's provisioning token and X25519 public key. The token must be signed by the
// site and contain the secret that the run's proof used. If the site uses the node's key, ENROL checks it instead.

import type { Secret } from '../../../../../shared/trust/secret.ts';
import type { FailureReason } from '../../../model/outcome.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { cacheFetched, failStep, type RunContext, type StepResult } from '../run-context.ts';
import { recheckToken, verifyToken } from '../token-check.ts';
import { usesNodeKey } from './enrol.ts';

export async function getJwt(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const cached = run.fetched?.token;
  if (cached !== undefined) {
    // A run that used the node's key has cached the token without checking it.
    const wasChecked = cached.claimsJson !== undefined;
    if (usesNodeKey(run) || (wasChecked && (await recheckToken(run, cached.jwt)) === undefined)) {
      run.token = cached;
      return { kind: 'SKIPPED' };
    }
    // The key and the inventory were accepted on the strength of that token.
    run.fetched = undefined;
    if (run.cancellation.end !== undefined) return { kind: 'ENDED', outcome: run.cancellation.end };
  }
  const startedAt = run.clock.monotonic();
  const result = await callNode(run, {
    step: 'GET_JWT',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.getJwt(caller, limits)),
  });
  if (result.kind !== 'REPLY') return result;
  const refuse = (reason: FailureReason, message: string) =>
    failStep(run, 'GET_JWT', { kind: 'FAILED', reason, message }, run.clock.monotonic() - startedAt);

  const { jwt, ecdhPublic } = result.value;
  const claims = usesNodeKey(run) ? undefined : await verifyToken(run, jwt);
  if (claims !== undefined && 'kind' in claims) return refuse(claims.reason, claims.message);
  if (claims !== undefined && !isSame(claims.secret, run.session.secret)) {
    return refuse('SECRET_MISMATCH', describeMismatch(claims.secret, run.session.secret));
  }
  run.token = { jwt, claimsJson: claims?.forHelperJson, ecdhPublic };
  cacheFetched(run, { token: run.token });
  return { kind: 'COMPLETED', tries: result.tries };
}

function isSame(one: Secret | undefined, other: Secret | undefined): boolean {
  return one === undefined || other === undefined ? one === other : one.equals(other);
}

function describeMismatch(inToken: Secret | undefined, used: Secret | undefined): string {
  if (inToken === undefined) return "the node's provisioning token contains no secret";
  if (used === undefined) {
    return "the node's provisioning token contains a secret, but the provisioner has none: set token or token_file";
  }
  return "the node's provisioning token contains a different secret than the one its agent accepted";
}
