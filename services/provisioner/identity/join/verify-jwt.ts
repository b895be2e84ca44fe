// Verifies the signature, issuer, audience and times of a machine's JWT.

import { errors, type JWTVerifyGetKey, type JWTVerifyOptions, jwtVerify } from 'jose';
import { ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { clip } from '../../../../shared/text.ts';
import { formatUnixTime } from '../../../../shared/trust/claims.ts';
import { issuerUnavailable, type JoinFailure } from '../../model/join.ts';
import type { KeyCache } from './key-cache.ts';

export interface ExpectedJwt {
  readonly issuer: string;
  /** The JWT must have one of these. */
  readonly audiences: readonly string[];
  /** Unix milliseconds. */
  readonly now: number;
}

// A JWT is presented as soon as it is issued, so the issuer's clock may be this far ahead.
/** The seconds by which the `nbf` of a machine's JWT is in the future. @limit join The JWT is rejected. */
const maxSkewSeconds = 60;

const unknownSigner = invalidJwt("is not signed by any of the issuer's keys");

/** Returns undefined if the JWT is valid. */
export async function verifyJwt(
  jwt: string,
  keys: KeyCache,
  expected: ExpectedJwt,
): Promise<JoinFailure | undefined> {
  try {
    const failure = await verifyWith(jwt, await keys.current(), expected);
    // The issuer may have just rotated its key.
    return failure === unknownSigner ? await verifyWith(jwt, await keys.reload(), expected) : failure;
  } catch (error) {
    return issuerUnavailable(`the provisioner cannot load the issuer's keys: ${messageOf(error)}`);
  }
}

/** @param problem continues "the machine's JWT" */
export function invalidJwt(problem: string): JoinFailure {
  return { reason: 'JOIN_JWT_INVALID', message: `the machine's JWT ${problem}` };
}

/** Formats a value from a JWT for a message. */
export function quote(value: unknown): string {
  return printable(clip(JSON.stringify(value) ?? 'missing', 200));
}

/** Never rejects. */
async function verifyWith(
  jwt: string,
  keys: JWTVerifyGetKey,
  expected: ExpectedJwt,
): Promise<JoinFailure | undefined> {
  const options: JWTVerifyOptions = {
    issuer: expected.issuer,
    audience: [...expected.audiences],
    requiredClaims: ['exp'],
    currentDate: new Date(expected.now),
    clockTolerance: maxSkewSeconds,
  };
  try {
    const { exp = 0 } = (await jwtVerify(jwt, keys, options)).payload;
    // jose applies the tolerance to the expiry too.
    return exp * 1000 > expected.now ? undefined : expired(exp);
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return toFailure(error, expected);
    // A JWT without a key ID matches every key of its type.
    for await (const key of error) {
      const failure = await verifyWith(jwt, () => key, expected);
      if (failure !== unknownSigner) return failure;
    }
    return unknownSigner;
  }
}

function toFailure(error: unknown, { audiences }: ExpectedJwt): JoinFailure {
  if (error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed)
    return unknownSigner;
  if (error instanceof errors.JWTExpired) return expired(error.payload.exp ?? 0);
  if (!(error instanceof errors.JWTClaimValidationFailed))
    return invalidJwt(`cannot be verified: ${printable(clip(messageOf(error), 200))}`);
  const { claim, reason, payload } = error;
  if (reason === 'missing') return invalidJwt(`lacks the claim ${claim}`);
  if (claim === 'aud')
    return invalidJwt(
      `is for another node key or site: its audience is ${quote(payload.aud)}, not "${audiences[0]}"`,
    );
  if (claim === 'nbf' && reason === 'check_failed')
    return invalidJwt(`is not valid until ${timeOf(payload.nbf ?? 0)}`);
  return invalidJwt(`has an invalid claim ${claim}`);
}

function expired(exp: number): JoinFailure {
  return invalidJwt(`expired at ${timeOf(exp)}`);
}

/** A claim can be outside the range of a date. */
function timeOf(seconds: number): string {
  return ignoreErrors(() => formatUnixTime(seconds)) ?? String(seconds);
}
