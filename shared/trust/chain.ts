// Creates and verifies issuer chains. The organisation's key signs an issuer's key, and the issuer's key
// signs the token. The `iss` and `tcs` claims carry the chain. `tcs` is the organisation's signature and the issuer's,
// in hex and joined by a dot. A chained token also has `issexp`, which is the expiry of its issuer's token.

import { type KeyObject, sign, verify } from 'node:crypto';
import { type Claims, formatUnixTime, textClaim, timeClaim } from './claims.ts';
import { decodeHex } from './hex.ts';
import { ksuidTime } from './ksuid.ts';
import { publicKeyFromRaw } from './raw-keys.ts';
import { TrustError } from './trust-error.ts';
import type { VerificationKey } from './verification-key.ts';

/** The `iss` prefix of a token signed by the organisation. The organisation's key follows it. */
export const organizationPrefix = 'I-';
/** The `iss` prefix of a token signed by a chain issuer. `<issuer's token ID>.<issuer's key>` follows it. */
export const chainPrefix = 'C-';

/** The claims of an issuer's token that are copied into the tokens it issues. */
export interface ChainIssuer {
  readonly id: string;
  /** 64 hex digits. */
  readonly publicKey: string;
  /** The organisation's signature over id and key, hex. */
  readonly chainSignature: string;
}

/** Returns the `iss` and `tcs` claims for a token with the given ID. */
export function chainClaims(issuer: ChainIssuer, id: string, key: KeyObject): { iss: string; tcs: string } {
  const tokenSignature = sign(null, issuedData(id, issuer.chainSignature), key).toString('hex');
  return {
    iss: `${chainPrefix}${issuer.id}.${issuer.publicKey}`,
    tcs: `${issuer.chainSignature}.${tokenSignature}`,
  };
}

/** @throws TrustError CHAIN if the organisation did not sign the issuer */
export function checkIssuer(issuer: ChainIssuer, organization: KeyObject): void {
  // The signature covers the lower-case key, regardless of its case in the token.
  const data = Buffer.from(`${issuer.id}.${issuer.publicKey.toLowerCase()}`);
  if (!verify(null, data, organization, decodeSignature(issuer.chainSignature))) {
    throw new TrustError('CHAIN', "the chain's issuer (iss, tcs) is not signed by the organisation's key");
  }
}

/**
 * Verifies the issuer chain of a chained token.
 *
 * @returns the issuer's key, with which the caller must verify the token's signature
 * @throws TrustError CLAIM or CHAIN; KEY_UNSUITABLE if the organisation's key is not ed25519
 */
export function verifyChain(claims: Claims, organization: VerificationKey): VerificationKey {
  if (organization.key.asymmetricKeyType !== 'ed25519') {
    throw new TrustError(
      'KEY_UNSUITABLE',
      "a chained token must be verified with the organisation's ed25519 key",
    );
  }
  const id = requiredText(claims, 'jti');
  requiredText(claims, 'public_key');
  requiredTime(claims, 'exp');
  requiredTime(claims, 'issexp');
  const issuedAt = requiredTime(claims, 'iat');
  const idTime = ksuidTime(id);
  if (idTime === undefined) throw new TrustError('CLAIM', 'the claim jti must be a KSUID');
  if (idTime !== issuedAt) {
    throw new TrustError(
      'CLAIM',
      `the time in the token's jti (${formatUnixTime(idTime)}) differs from its iat (${formatUnixTime(issuedAt)})`,
    );
  }
  const [issuerId, publicKey] = splitPair(textClaim(claims, 'iss').slice(chainPrefix.length), 'iss');
  const [chainSignature, tokenSignature] = splitPair(textClaim(claims, 'tcs'), 'tcs');
  checkIssuer({ id: issuerId, publicKey, chainSignature }, organization.key);
  const key = issuerKey(publicKey);
  if (!verify(null, issuedData(id, chainSignature), key, decodeSignature(tokenSignature))) {
    throw new TrustError('CHAIN', "the token's chain (tcs) is not signed by its issuer for this token's id");
  }
  return { key, algorithms: ['EdDSA'] };
}

function issuedData(id: string, chainSignature: string): Buffer {
  return Buffer.from(`${id}.${chainSignature}`);
}

function requiredText(claims: Claims, name: string): string {
  const value = textClaim(claims, name);
  if (value === '') throw missingClaim(name);
  return value;
}

function requiredTime(claims: Claims, name: string): number {
  const value = timeClaim(claims, name);
  if (value === undefined) throw missingClaim(name);
  return value;
}

function missingClaim(name: string): TrustError {
  return new TrustError('CLAIM', `the claim ${name} is required in a chained token`);
}

function splitPair(text: string, name: string): [string, string] {
  const [first = '', second = '', ...rest] = text.split('.');
  if (first === '' || second === '' || rest.length > 0) {
    throw new TrustError('CHAIN', `the claim ${name} of a chained token must have two dot-separated parts`);
  }
  return [first, second];
}

function issuerKey(publicKey: string): KeyObject {
  return asChainFault(() => publicKeyFromRaw('ed25519', decodeHex(publicKey, 32, "the issuer's key in iss")));
}

function decodeSignature(hex: string): Buffer {
  return asChainFault(() => decodeHex(hex, 64, 'a signature in tcs'));
}

function asChainFault<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof TrustError) throw new TrustError('CHAIN', error.message);
    throw error;
  }
}
