// Parses signing keys and signs tokens. The header and JSON encoding match Choria's tools byte for byte.

import { createPrivateKey, type KeyObject, sign } from 'node:crypto';
import { promisify } from 'node:util';
import { decodeHex } from './hex.ts';
import { pemBlocks } from './pem.ts';
import { ed25519KeyFromSeed } from './raw-keys.ts';
import { TrustError } from './trust-error.ts';
import { checkRsaSize } from './verification-key.ts';

export interface SigningKey {
  readonly key: KeyObject;
  readonly algorithm: 'EdDSA' | 'RS256';
}

/**
 * Parses a private key: an ed25519 seed as 64 hex digits, an ed25519 key in PKCS#8 PEM, or an RSA key of at
 * least 2048 bits in PKCS#8 or PKCS#1 PEM. Surrounding whitespace is ignored.
 *
 * @throws TrustError MALFORMED or KEY_UNSUITABLE. The message never quotes the key.
 */
export function parseSigningKey(text: string): SigningKey {
  const trimmed = text.trim();
  if (trimmed.includes('-----BEGIN ')) return signingKey(readPem(trimmed));
  if (/^[0-9a-fA-F]{128}$/.test(trimmed)) {
    throw new TrustError(
      'KEY_UNSUITABLE',
      'the signing key is a seed and its public key, 128 hex digits; use the first 64, which are the seed',
    );
  }
  if (!/^[0-9a-fA-F]+$/.test(trimmed)) {
    throw new TrustError(
      'MALFORMED',
      'the signing key is neither PEM nor the 64 hex digits of an ed25519 seed',
    );
  }
  return { key: ed25519KeyFromSeed(decodeHex(trimmed, 32, 'an ed25519 seed')), algorithm: 'EdDSA' };
}

function readPem(pem: string): KeyObject {
  const blocks = pemBlocks(pem);
  const [block] = blocks;
  if (block === undefined || blocks.length > 1) {
    throw new TrustError('MALFORMED', `the signing key must be one PEM block, not ${blocks.length}`);
  }
  if (!block.label.endsWith('PRIVATE KEY')) {
    throw new TrustError(
      'KEY_UNSUITABLE',
      `the signing key is a PEM block "${block.label}"; expected a private key`,
    );
  }
  if (block.label.startsWith('ENCRYPTED') || /ENCRYPTED\s*$/m.test(block.text)) {
    throw new TrustError('KEY_UNSUITABLE', 'the signing key is encrypted; provide an unencrypted key');
  }
  try {
    return createPrivateKey(block.text);
  } catch {
    throw new TrustError('MALFORMED', `the signing key, a PEM block "${block.label}", cannot be read`);
  }
}

function signingKey(key: KeyObject): SigningKey {
  switch (key.asymmetricKeyType) {
    case 'ed25519':
      return { key, algorithm: 'EdDSA' };
    case 'rsa':
      checkRsaSize(key);
      return { key, algorithm: 'RS256' };
    default:
      throw new TrustError(
        'KEY_UNSUITABLE',
        `a key of type ${key.asymmetricKeyType} cannot sign tokens; expected ed25519, or RSA from 2048 bits`,
      );
  }
}

const signAsync = promisify(sign);

/** @param claims serialised in property order; undefined values are omitted */
export async function signToken(claims: object, { key, algorithm }: SigningKey): Promise<string> {
  const text = `${base64url(JSON.stringify({ alg: algorithm, typ: 'JWT' }))}.${base64url(goJson(claims))}`;
  const data = Buffer.from(text);
  // Ed25519 signing is faster than a thread pool round trip. RSA takes a millisecond or more.
  const signature = algorithm === 'EdDSA' ? sign(null, data, key) : await signAsync('sha256', data, key);
  return `${text}.${signature.toString('base64url')}`;
}

function base64url(text: string): string {
  return Buffer.from(text).toString('base64url');
}

/** Serialises JSON with the HTML-safe escapes that Go's encoder adds. */
function goJson(value: object): string {
  return JSON.stringify(value).replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
