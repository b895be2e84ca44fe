// Checks a node's provisioning token against the current key, revocation list and secrets.

import { identityProblem, type ProvisioningClaims } from '../../../shared/trust/provisioning-token.js';
import type { Secret } from '../../../shared/trust/secret.js';
import { TrustError } from '../../../shared/trust/trust-error.js';
import type { Outcome } from '../model/outcome.js';
import { type RunContext, required } from './run-context.js';

type Failure = Extract<Outcome, { kind: 'FAILED' }>;

/** Returns the token's claims if it is valid now for the run's node. */
export async function verifyToken(run: RunContext, jwt: Secret): Promise<ProvisioningClaims | Failure> {
  const verifier = required(run.enrolment.tokens, 'the token verifier');
  try {
    const claims = await verifier.verify(jwt.reveal(), run.clock.now() / 1000);
    const message = identityProblem(claims, run.task.node.identity);
    return message === undefined ? claims : { kind: 'FAILED', reason: 'IDENTITY_NOT_ALLOWED', message };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    const reason = error.fault === 'REVOKED' ? 'TOKEN_REVOKED' : 'TOKEN_INVALID';
    return { kind: 'FAILED', reason, message: error.message };
  }
}

/** Returns why a token that was accepted earlier is no longer valid, or undefined if it still is. */
export async function recheckToken(run: RunContext, jwt: Secret): Promise<Failure | undefined> {
  const claims = await verifyToken(run, jwt);
  if ('kind' in claims) return claims;
  const { secret } = claims;
  const secrets = run.tokens();
  if (secret === undefined ? secrets.length === 0 : secrets.some((each) => each.equals(secret)))
    return undefined;
  const message = "the secret in the node's provisioning token is no longer in token_file";
  return { kind: 'FAILED', reason: 'SECRET_MISMATCH', message };
}
