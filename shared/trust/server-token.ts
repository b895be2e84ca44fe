// Mints and verifies server tokens, with which provisioned nodes authenticate.

import { chainClaims, chainPrefix, verifyChain } from './chain.ts';
import {
  audienceClaim,
  backdatedSeconds,
  type Claims,
  checkTimes,
  flagClaim,
  objectClaim,
  textClaim,
  textsClaim,
  timeClaim,
} from './claims.ts';
import { decodeToken, verifySignature } from './compact-token.ts';
import { newKsuid } from './ksuid.ts';
import { parseSigningKey, type SigningKey, signToken } from './signing-key.ts';
import { readSigningToken, type SigningToken } from './signing-token.ts';
import { TrustError } from './trust-error.ts';
import type { VerificationKey } from './verification-key.ts';

export interface ServerPermissions {
  readonly submission?: boolean;
  readonly streams?: boolean;
  readonly governor?: boolean;
  readonly serviceHost?: boolean;
}

/** A server token's claims, excluding the issuer and the issue time. */
export interface ServerTokenClaims {
  readonly identity: string;
  /** Hex ed25519 public key of the node. */
  readonly publicKey: string;
  readonly ou: string;
  readonly collectives: readonly string[];
  readonly pubSubjects?: readonly string[];
  readonly permissions?: ServerPermissions;
  /** Unix seconds. */
  readonly expiresAt: number;
}

/** Signs server tokens with one key, either directly or as part of an issuer chain. */
export interface ServerTokenIssuer {
  /** The signing token's expiry in Unix seconds. Undefined if there is no signing token. */
  readonly expiresAt: number | undefined;
  /**
   * Mints a token. Its expiry is capped at the signing token's expiry.
   *
   * @param now Unix seconds; used for iat and the KSUID's timestamp; nbf is five minutes earlier
   * @throws TrustError EXPIRED if the signing token has expired
   */
  mint(claims: ServerTokenClaims, now: number): Promise<string>;
}

const purpose = 'choria_server';

/**
 * Creates an issuer from a signing key and an optional signing token.
 *
 * @param signingKey a hex ed25519 seed, or an ed25519 or RSA key in PEM
 * @param signingToken undefined for unchained tokens
 * @param now Unix seconds
 * @param newId generates a token ID for a time in Unix seconds
 * @throws TrustError if the key is unusable, or if the token does not match the key, has expired, has the
 *   wrong purpose or lacks a claim
 */
export function createServerTokenIssuer(
  signingKey: string,
  signingToken: string | undefined,
  now: number,
  newId: (seconds: number) => string = newKsuid,
): ServerTokenIssuer {
  const key = parseSigningKey(signingKey);
  const issuer = signingToken === undefined ? undefined : readSigningToken(signingToken, key, now);
  return {
    expiresAt: issuer?.expiresAt,
    mint: async (claims, at) => {
      const seconds = Math.floor(at);
      if (issuer !== undefined) checkTimes({ expiresAt: issuer.expiresAt, notBefore: undefined }, seconds);
      return signToken(serverClaims(claims, { key, issuer, seconds, id: newId(seconds) }), key);
    },
  };
}

/**
 * Returns the claims that a token minted at `now` would have, except `jti`, `iss` and `tcs`.
 *
 * @param now Unix seconds
 * @param issuerExpiresAt the signing token's expiry in Unix seconds, if there is one
 */
export function unsignedServerClaims(
  claims: ServerTokenClaims,
  now: number,
  issuerExpiresAt: number | undefined,
): object {
  return buildPayload(claims, { seconds: Math.floor(now), issexp: issuerExpiresAt });
}

interface MintContext {
  readonly key: SigningKey;
  readonly issuer: SigningToken | undefined;
  readonly seconds: number;
  readonly id: string;
}

function serverClaims(claims: ServerTokenClaims, { key, issuer, seconds, id }: MintContext): object {
  const { iss, tcs } = issuer
    ? chainClaims(issuer, id, key.key)
    : { iss: 'Choria Provisioner', tcs: undefined };
  return buildPayload(claims, { seconds, issexp: issuer?.expiresAt, iss, tcs, id });
}

interface IssuerClaims {
  readonly seconds: number;
  readonly issexp: number | undefined;
  readonly iss?: string;
  readonly tcs?: string | undefined;
  readonly id?: string;
}

/** Uses Choria's claim order and omits empty claims, as Choria does. */
function buildPayload(claims: ServerTokenClaims, { seconds, issexp, iss, tcs, id }: IssuerClaims): object {
  return {
    identity: claims.identity,
    collectives: claims.collectives,
    permissions: claims.permissions && {
      submission: claims.permissions.submission || undefined,
      streams: claims.permissions.streams || undefined,
      governor: claims.permissions.governor || undefined,
      service_host: claims.permissions.serviceHost || undefined,
    },
    ou: claims.ou || undefined,
    pub_subjects: claims.pubSubjects?.length ? claims.pubSubjects : undefined,
    purpose,
    tcs,
    public_key: claims.publicKey || undefined,
    issexp,
    iss,
    exp: Math.min(Math.floor(claims.expiresAt), issexp ?? Number.POSITIVE_INFINITY),
    nbf: seconds - backdatedSeconds,
    // Not backdated, because Choria compares it with the time in the KSUID.
    iat: seconds,
    jti: id,
  };
}

/** The claims of a verified server token. Unchained tokens from other tools may have no expiry. */
export interface VerifiedServerToken extends Omit<ServerTokenClaims, 'expiresAt'> {
  /** Unix seconds. Undefined if the token does not expire. */
  readonly expiresAt: number | undefined;
}

/**
 * Verifies a server token with the organisation's key, plain or chained.
 *
 * @param now Unix seconds
 * @throws TrustError
 */
export async function verifyServerToken(
  token: string,
  key: VerificationKey,
  now: number,
): Promise<VerifiedServerToken> {
  const decoded = decodeToken(token);
  const chained = isChained(decoded.claims);
  await verifySignature(decoded, chained ? verifyChain(decoded.claims, key) : key);
  const actualPurpose = textClaim(decoded.claims, 'purpose');
  if (actualPurpose !== purpose) {
    throw new TrustError(
      'PURPOSE',
      `the token's purpose is ${JSON.stringify(actualPurpose.slice(0, 50))}, not ${purpose}`,
    );
  }
  const claims = readClaims(decoded.claims);
  if (!chained && textClaim(decoded.claims, 'tcs') !== '') {
    throw new TrustError('CHAIN', `the token has a tcs, but its iss does not begin with ${chainPrefix}`);
  }
  const issuerExpiresAt = timeClaim(decoded.claims, 'issexp');
  if (chained && issuerExpiresAt !== undefined && now >= issuerExpiresAt) {
    throw new TrustError('EXPIRED', "the token's issuer has expired (issexp)");
  }
  checkTimes({ expiresAt: claims.expiresAt, notBefore: timeClaim(decoded.claims, 'nbf') }, now);
  return claims;
}

/** Tolerates an `iss` of the wrong type, which is reported after the signature is verified. */
function isChained(claims: Claims): boolean {
  const iss = claims.get('iss');
  return typeof iss === 'string' && iss.startsWith(chainPrefix);
}

/** @throws TrustError CLAIM if any known claim has the wrong type, even an unused one */
function readClaims(claims: Claims): VerifiedServerToken {
  for (const name of ['iss', 'sub', 'jti']) textClaim(claims, name);
  timeClaim(claims, 'iat');
  audienceClaim(claims);
  const permissions = objectClaim(claims, 'permissions');
  return {
    identity: textClaim(claims, 'identity'),
    publicKey: textClaim(claims, 'public_key'),
    ou: textClaim(claims, 'ou'),
    collectives: textsClaim(claims, 'collectives'),
    pubSubjects: textsClaim(claims, 'pub_subjects'),
    ...(permissions && {
      permissions: {
        submission: flagClaim(permissions, 'submission') ?? false,
        streams: flagClaim(permissions, 'streams') ?? false,
        governor: flagClaim(permissions, 'governor') ?? false,
        serviceHost: flagClaim(permissions, 'service_host') ?? false,
      },
    }),
    expiresAt: timeClaim(claims, 'exp'),
  };
}
