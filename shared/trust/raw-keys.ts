// Converts between raw 32-byte Curve25519 keys, as used in tokens and RPCs, and node:crypto key objects.

import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { TrustError } from './trust-error.ts';

type Curve = 'ed25519' | 'x25519';

/**
 * @throws TrustError MALFORMED if the key is not 32 bytes long, or is a weak ed25519 key that allows forgery
 */
export function publicKeyFromRaw(curve: Curve, raw: Uint8Array): KeyObject {
  if (raw.length !== 32)
    throw new TrustError('MALFORMED', `an ${curve} key must have 32 bytes, not ${raw.length}`);
  if (curve === 'ed25519' && isWeak(raw)) {
    throw new TrustError('MALFORMED', 'the ed25519 key is a point of low order or is not canonical');
  }
  return createPublicKey({ key: raw, format: 'raw-public', asymmetricKeyType: curve });
}

/** @throws TrustError MALFORMED if the seed is not 32 bytes long */
export function ed25519KeyFromSeed(seed: Uint8Array): KeyObject {
  if (seed.length !== 32) {
    throw new TrustError('MALFORMED', `an ed25519 seed must have 32 bytes, not ${seed.length}`);
  }
  return createPrivateKey({ key: seed, format: 'raw-private', asymmetricKeyType: 'ed25519' });
}

/** Returns the raw 32-byte public key of an ed25519 or x25519 key, which may be public or private. */
export function rawPublicKey(key: KeyObject): Buffer {
  const publicKey = key.type === 'private' ? createPublicKey(key) : key;
  return publicKey.export({ format: 'raw-public' });
}

/** Returns the 32-byte seed of an ed25519 private key. */
export function rawSeed(privateKey: KeyObject): Buffer {
  return privateKey.export({ format: 'raw-private' });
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
