// An independent implementation of compact JWS (RFC 7515) and Choria issuer chains. It lets tests verify tokens without
// using the services' code.

import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';

export interface CompactToken {
  readonly header: unknown;
  readonly claims: Readonly<Record<string, unknown>>;
  /** The bytes that the signature covers. */
  readonly signed: Buffer;
  readonly signature: Buffer;
}

/** @throws Error unless the text has three unpadded base64url parts, of which the first two are JSON */
export function openCompactToken(text: string): CompactToken {
  const parts = text.split('.');
  const [header, claims, signature] = parts.map((part) => {
    const bytes = Buffer.from(part, 'base64url');
    if (bytes.toString('base64url') !== part) throw new Error(`invalid base64url: ${part.slice(0, 40)}`);
    return bytes;
  });
  if (parts.length !== 3 || !header || !claims || !signature)
    throw new Error(`expected 3 token parts, got ${parts.length}`);
  return {
    header: JSON.parse(header.toString()),
    claims: JSON.parse(claims.toString()),
    signed: Buffer.from(text.slice(0, text.lastIndexOf('.'))),
    signature,
  };
}

/** @param publicKey hex, ed25519 */
export function isSignedBy({ signed, signature }: CompactToken, publicKey: string): boolean {
  return verify(null, signed, ed25519PublicKey(publicKey), signature);
}

/**
 * Verifies a token's issuer chain.
 *
 * @param organisation the hex public key at the root of the chain
 * @returns the issuer's hex public key, with which the caller must verify the token
 * @throws Error that names the invalid link
 */
export function issuerInChain({ claims }: CompactToken, organisation: string): string {
  const [issuerId, issuerKey, ...extraIssuerParts] = String(claims.iss).replace(/^C-/, '').split('.');
  const [organisationSignature, issuerSignature, ...extraChainParts] = String(claims.tcs).split('.');
  if (!issuerId || !issuerKey || !organisationSignature || !issuerSignature)
    throw new Error('the issuer chain is incomplete');
  if (extraIssuerParts.length + extraChainParts.length > 0)
    throw new Error('the issuer chain has extra parts');
  const isValid = (data: string, publicKey: string, signature: string) =>
    verify(null, Buffer.from(data), ed25519PublicKey(publicKey), Buffer.from(signature, 'hex'));
  if (!isValid(`${issuerId}.${issuerKey}`, organisation, organisationSignature)) {
    throw new Error("the organisation's signature on the issuer is invalid");
  }
  if (!isValid(`${claims.jti}.${organisationSignature}`, issuerKey, issuerSignature)) {
    throw new Error("the issuer's signature on the token ID is invalid");
  }
  return issuerKey;
}

export interface Ed25519Pair {
  /** Hex. */
  readonly seed: string;
  /** Hex. */
  readonly publicKey: string;
  readonly key: KeyObject;
}

export function newEd25519Pair(): Ed25519Pair {
  const { privateKey } = generateKeyPairSync('ed25519');
  const seed = privateKey.export({ type: 'pkcs8', format: 'der' }).subarray(-32).toString('hex');
  return { seed, publicKey: publicKeyOf(seed), key: privateKey };
}

/** Returns the hex public key for a hex seed. */
export function publicKeyOf(seed: string): string {
  const der = Buffer.concat([
    Buffer.from('302e020100300506032b657004220420', 'hex'),
    Buffer.from(seed, 'hex'),
  ]);
  const key = createPublicKey(createPrivateKey({ key: der, type: 'pkcs8', format: 'der' }));
  return key.export({ type: 'spki', format: 'der' }).subarray(-32).toString('hex');
}

/** @param publicKey hex */
export function ed25519PublicKey(publicKey: string): KeyObject {
  const der = Buffer.concat([Buffer.from('302a300506032b6570032100', 'hex'), Buffer.from(publicKey, 'hex')]);
  return createPublicKey({ key: der, type: 'spki', format: 'der' });
}

/**
 * Creates a signing token, in which the organisation authorises the issuer's key to sign server tokens.
 *
 * @param expiresAt Unix seconds
 * @param now Unix seconds
 */
export function newSigningToken(
  organisation: Ed25519Pair,
  issuer: Ed25519Pair,
  expiresAt: number,
  now: number,
): string {
  const jti = newKsuid(now);
  const claims = {
    callerid: 'choria=provisioner',
    ou: 'choria',
    purpose: 'choria_client_id',
    tcs: sign(null, Buffer.from(`${jti}.${issuer.publicKey}`), organisation.key).toString('hex'),
    public_key: issuer.publicKey,
    iss: `I-${organisation.publicKey}`,
    exp: expiresAt,
    nbf: now,
    iat: now,
    jti,
  };
  const parts = [{ alg: 'EdDSA', typ: 'JWT' }, claims].map((part) =>
    Buffer.from(JSON.stringify(part)).toString('base64url'),
  );
  const signed = parts.join('.');
  return `${signed}.${sign(null, Buffer.from(signed), organisation.key).toString('base64url')}`;
}

const ksuidDigits = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const ksuidEpoch = 1_400_000_000;

/** Returns the timestamp of a KSUID in Unix seconds, or NaN if the ID is invalid. */
export function secondsOfKsuid(id: string): number {
  if (!/^[0-9A-Za-z]{27}$/.test(id)) return Number.NaN;
  const value = [...id].reduce((sum, digit) => sum * 62n + BigInt(ksuidDigits.indexOf(digit)), 0n);
  return Number(value >> 128n) + ksuidEpoch;
}

function newKsuid(seconds: number): string {
  let value = (BigInt(seconds - ksuidEpoch) << 128n) | BigInt(`0x${randomBytes(16).toString('hex')}`);
  let id = '';
  for (let digit = 0; digit < 27; digit++, value /= 62n) id = ksuidDigits[Number(value % 62n)] + id;
  return id;
}
