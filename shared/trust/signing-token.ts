// Reads and validates the signing token, which authorises a provisioner's key to issue server tokens for an
// organisation.

import { verify } from 'node:crypto';
import { type ChainIssuer, checkIssuer, organizationPrefix } from './chain.ts';
import { type Claims, checkTimes, textClaim, timeClaim } from './claims.ts';
import { type DecodedToken, decodeToken, signedPart } from './compact-token.ts';
import { decodeHex } from './hex.ts';
import { publicKeyFromRaw, rawPublicKey } from './raw-keys.ts';
import type { SigningKey } from './signing-key.ts';
import { TrustError } from './trust-error.ts';

export interface SigningToken extends ChainIssuer {
  /** Whole Unix seconds. */
  readonly expiresAt: number;
}

const purpose = 'choria_client_id';

/**
 * @param now Unix seconds
 * @throws TrustError if the token cannot be used to issue tokens with this key
 */
export function readSigningToken(text: string, key: SigningKey, now: number): SigningToken {
  const token = decodeSigningToken(text);
  const { claims } = token;
  const actualPurpose = textClaim(claims, 'purpose');
  if (actualPurpose !== purpose) {
    throw new TrustError(
      'PURPOSE',
      `the signing token's purpose is ${JSON.stringify(actualPurpose.slice(0, 50))}, not ${purpose}; use a client token that may issue tokens`,
    );
  }
  const id = requiredClaim(claims, 'jti');
  const publicKey = requiredClaim(claims, 'public_key');
  const chainSignature = requiredClaim(claims, 'tcs');
  const expiresAt = timeClaim(claims, 'exp');
  if (expiresAt === undefined) throw missingClaim('exp');
  checkKey(publicKey, key);
  checkOrganization(token, { id, publicKey, chainSignature });
  if (now >= expiresAt) {
    throw new TrustError(
      'EXPIRED',
      `the signing token expired at ${new Date(expiresAt * 1000).toISOString()}; get a new one from the organisation's issuer`,
    );
  }
  checkTimes({ expiresAt, notBefore: timeClaim(claims, 'nbf') }, now);
  return { id, publicKey, chainSignature, expiresAt: Math.floor(expiresAt) };
}

function decodeSigningToken(text: string): DecodedToken {
  try {
    return decodeToken(text);
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new TrustError(error.fault, `the signing token cannot be read: ${error.message}`);
  }
}

function requiredClaim(claims: Claims, name: string): string {
  const value = textClaim(claims, name);
  if (value === '') throw missingClaim(name);
  return value;
}

function missingClaim(name: string): TrustError {
  return new TrustError(
    'CLAIM',
    `the signing token has no ${name}; use a chain issuer token from the organisation's issuer`,
  );
}

function checkKey(publicKey: string, { key, algorithm }: SigningKey): void {
  if (algorithm !== 'EdDSA') {
    throw new TrustError(
      'KEY_UNSUITABLE',
      'with a signing token, the signing key must be the ed25519 key that the token was issued for, not an RSA key',
    );
  }
  if (publicKey.toLowerCase() !== rawPublicKey(key).toString('hex')) {
    throw new TrustError(
      'CHAIN',
      "the signing token does not match the signing key; use the seed that belongs to the token's public_key",
    );
  }
}

/**
 * Trusting the key in `iss` is sufficient here, because verifiers of issued tokens use the real organisation
 * key.
 */
function checkOrganization(token: DecodedToken, issuer: ChainIssuer): void {
  const iss = textClaim(token.claims, 'iss');
  if (!iss.startsWith(organizationPrefix)) {
    throw new TrustError(
      'CHAIN',
      `the signing token was not issued by an organisation (its iss does not begin with ${organizationPrefix}); tokens issued with it would be rejected`,
    );
  }
  const raw = decodeHex(
    iss.slice(organizationPrefix.length),
    32,
    "the organisation's key in the signing token's iss",
  );
  const organization = publicKeyFromRaw('ed25519', raw);
  checkIssuer(issuer, organization);
  const { data, signature } = signedPart(token);
  if (token.algorithm !== 'EdDSA' || !verify(null, data, organization, signature)) {
    throw new TrustError(
      'SIGNATURE',
      'the signing token is invalid: it is not signed by the organisation in its iss claim',
    );
  }
}
