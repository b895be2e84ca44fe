// Converts between raw 32-byte Curve25519 keys, as used in tokens and RPCs, and node:crypto key objects.

import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { TrustError } from './trust-error.ts';

type Curve = 'ed25519' | 'x25519';

/** The curves' names in JWK (RFC 8037). */
const jwkName: Readonly<Record<Curve, string>> = { ed25519: 'Ed25519', x25519: 'X25519' };

/** The DER bytes that precede a 32-byte seed (RFC 8410). */
const seedPrefix = Buffer.from('302e020100300506032b657004220420', 'hex');

/**
 * @throws TrustError MALFORMED if the key is not 32 bytes long, or is a weak ed25519 key that allows forgery
 */
export function publicKeyFromRaw(curve: Curve, raw: Uint8Array): KeyObject {
  if (raw.length !== 32)
    throw new TrustError('MALFORMED', `an ${curve} key must have 32 bytes, not ${raw.length}`);
  if (curve === 'ed25519' && isWeak(raw)) {
    throw new TrustError('MALFORMED', 'the ed25519 key is a point of low order or is not canonical');
  }
  // Importing a JWK is ten times faster than importing DER, and this runs for every node.
  const x = Buffer.from(raw).toString('base64url');
  return createPublicKey({ key: { kty: 'OKP', crv: jwkName[curve], x }, format: 'jwk' });
}

/** @throws TrustError MALFORMED if the seed is not 32 bytes long */
export function ed25519KeyFromSeed(seed: Uint8Array): KeyObject {
  if (seed.length !== 32) {
    throw new TrustError('MALFORMED', `an ed25519 seed must have 32 bytes, not ${seed.length}`);
  }
  return createPrivateKey({ key: Buffer.concat([seedPrefix, seed]), format: 'der', type: 'pkcs8' });
}

/** Returns the raw 32-byte public key of an ed25519 or x25519 key, which may be public or private. */
export function rawPublicKey(key: KeyObject): Buffer {
  const publicKey = key.type === 'private' ? createPublicKey(key) : key;
  return publicKey.export({ format: 'der', type: 'spki' }).subarray(-32);
}

/** Returns the 32-byte seed of an ed25519 private key. */
export function rawSeed(privateKey: KeyObject): Buffer {
  return privateKey.export({ format: 'der', type: 'pkcs8' }).subarray(-32);
}

const prime = 2n ** 255n - 19n;

/** A y coordinate of the points of order 8; its negative is the other one. */
const orderEight = 0x7a03ac9277fdc74ec6cc392cfa53202a0f67100d760b3cba4fd84d3d706a17c7n;

/** The y coordinates of the points of low order. */
const lowOrder: ReadonlySet<bigint> = new Set([0n, 1n, prime - 1n, orderEight, prime - orderEight]);

/**
 * Detects low-order and non-canonical keys, both of which OpenSSL accepts. With a low-order key, an attacker
 * can forge a signature that is valid for every message.
 */
function isWeak(publicKey: Uint8Array): boolean {
  const bigEndian = Buffer.from(publicKey).reverse().toString('hex');
  const y = BigInt(`0x${bigEndian}`) & (2n ** 255n - 1n);
  return y >= prime || lowOrder.has(y);
}
