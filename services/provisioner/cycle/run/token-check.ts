// Checks a node's provisioning token against the current key, revocation list and secrets.

import type { Clock } from '../../../../shared/async/clock.ts';
import {
  identityProblem,
  limitedTokenNeedsKey,
  type ProvisioningClaims,
  readProvisioningToken,
} from '../../../../shared/trust/provisioning-token.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { TokenVerifier } from '../../../../shared/trust/token-verifier.ts';
import { TrustError } from '../../../../shared/trust/trust-error.ts';
import type { Outcome } from '../../model/outcome.ts';
import { type RunContext, required } from './run-context.ts';

type Failure = Extract<Outcome, { kind: 'FAILED' }>;

export interface TokenTrust {
  readonly enrolment: { readonly tokens?: Pick<TokenVerifier, 'verify'> };
  /** Returns the site's current provisioning secrets. */
  readonly tokens: () => readonly Secret[];
  readonly clock: Clock;
}

/** Returns the token's claims if it is valid now for a run that uses no node key. */
export async function verifyToken(
  run: RunContext,
  jwt: Secret | undefined,
): Promise<ProvisioningClaims | Failure> {
  return refuseLimited(run, await verify(run, jwt, run.task.node.identity));
}

/** Returns why a token that {@link verifyToken} accepted is no longer valid, or undefined if it still is. */
export async function recheckToken(run: RunContext, jwt: Secret | undefined): Promise<Failure | undefined> {
  const claims = await checkToken(run, jwt, run.task.node.identity);
  return 'kind' in claims ? claims : undefined;
}

/** Returns the token's claims if it is valid now for the identity, and contains one of the site's secrets. */
export async function checkToken(
  trust: TokenTrust,
  jwt: Secret | undefined,
  identity: string,
): Promise<ProvisioningClaims | Failure> {
  const claims = await verify(trust, jwt, identity);
  if ('kind' in claims) return claims;
  const { secret } = claims;
  const secrets = trust.tokens();
  if (secret === undefined ? secrets.length === 0 : secrets.some((each) => each.equals(secret)))
    return claims;
  const message = "the secret in the node's provisioning token is no longer in token_file";
  return { kind: 'FAILED', reason: 'SECRET_MISMATCH', message };
}

/** Returns the claims of a token that is correctly signed, unrevoked and for the identity, even if it has expired. */
export async function readApprovedToken(
  trust: TokenTrust,
  jwt: Secret | undefined,
  identity: string,
): Promise<ProvisioningClaims | undefined> {
  const claims = await verify(trust, jwt, identity, true);
  return 'kind' in claims ? undefined : claims;
}

async function verify(
  trust: TokenTrust,
  jwt: Secret | undefined,
  identity: string,
  mayBeExpired = false,
): Promise<ProvisioningClaims | Failure> {
  if (jwt === undefined)
    return { kind: 'FAILED', reason: 'TOKEN_INVALID', message: 'the node has no provisioning token' };
  const verifier = required(trust.enrolment.tokens, 'the token verifier');
  try {
    const expiresAt = mayBeExpired ? readProvisioningToken(jwt.reveal()).expiresAt : undefined;
    const now = Math.min(trust.clock.now() / 1000, (expiresAt ?? Number.POSITIVE_INFINITY) - 1);
    const claims = await verifier.verify(jwt.reveal(), now);
    const message = identityProblem(claims, identity);
    return message === undefined ? claims : { kind: 'FAILED', reason: 'IDENTITY_NOT_ALLOWED', message };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    const reason = error.fault === 'REVOKED' ? 'TOKEN_REVOKED' : 'TOKEN_INVALID';
    return { kind: 'FAILED', reason, message: error.message };
  }
}

function refuseLimited(
  { node }: RunContext,
  claims: ProvisioningClaims | Failure,
): ProvisioningClaims | Failure {
  if ('kind' in claims || !claims.isLimited) return claims;
  const message =
    node?.nodeKey === undefined
      ? limitedTokenNeedsKey
      : 'the token is a limited one, but node_keys is off; set it to optional';
  return { kind: 'FAILED', reason: 'TOKEN_INVALID', message };
}
