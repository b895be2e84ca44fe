// Encrypts a private key for transfer to a node, as legacy encrypted PEM with an X25519 shared secret as the
// passphrase.

import { createPrivateKey, diffieHellman, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { pemBlocks } from './pem.js';
import { publicKeyFromRaw, rawPublicKey } from './raw-keys.js';
import { Secret } from './secret.js';
import { TrustError } from './trust-error.js';

export interface X25519Pair {
  readonly privateKey: KeyObject;
  /** 32 bytes. */
  readonly publicKey: Buffer;
}

export function newX25519Pair(): X25519Pair {
  const { privateKey, publicKey } = generateKeyPairSync('x25519');
  return { privateKey, publicKey: rawPublicKey(publicKey) };
}

/**
 * Computes the raw 32-byte shared secret.
 *
 * @throws TrustError MALFORMED if the peer's key is not 32 bytes long or is a low-order point
 */
export function sharedSecret(privateKey: KeyObject, peerPublicKey: Uint8Array): Buffer {
  const publicKey = publicKeyFromRaw('x25519', peerPublicKey);
  let secret: Buffer;
  try {
    secret = diffieHellman({ privateKey, publicKey });
  } catch (error) {
    throw new TrustError('MALFORMED', 'the x25519 key is a point of low order', { cause: error });
  }
  // RFC 7748, section 6.1. OpenSSL checks this too, but the code does not rely on it.
  if (secret.every((byte) => byte === 0)) {
    throw new TrustError('MALFORMED', 'the x25519 key is a point of low order');
  }
  return secret;
}

/**
 * Encrypts a private key as PKCS#1 PEM with `Proc-Type: 4,ENCRYPTED` and AES-256-CBC.
 *
 * @param key an RSA key in PKCS#1 PEM
 * @param passphrase the shared secret
 * @throws TrustError KEY_UNSUITABLE or MALFORMED. The message never quotes the key.
 */
export function encryptKey(key: Secret, passphrase: Uint8Array): string {
  const pem = singleRsaBlock(key.reveal());
  if (isEncrypted(pem)) {
    throw new TrustError(
      'KEY_UNSUITABLE',
      `the key is encrypted already; expected unencrypted ${expectedFormat}`,
    );
  }
  const parsed = parse({ key: pem }, 'the key cannot be read');
  return parsed
    .export({
      type: 'pkcs1',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: Buffer.from(passphrase),
    })
    .toString();
}

/**
 * Decrypts legacy encrypted PEM, such as the output of {@link encryptKey}.
 *
 * @returns the key in PKCS#1 PEM
 * @throws TrustError MALFORMED if the text is not encrypted PEM or the passphrase is wrong; KEY_UNSUITABLE if
 *   it is not PKCS#1
 */
export function decryptKey(text: string, passphrase: Uint8Array): Secret {
  const pem = singleRsaBlock(text);
  if (!isEncrypted(pem)) throw new TrustError('MALFORMED', 'the key is not encrypted');
  const parsed = parse(
    { key: pem, passphrase: Buffer.from(passphrase) },
    'the key cannot be decrypted: it is damaged, or was encrypted with another passphrase',
  );
  return new Secret(parsed.export({ type: 'pkcs1', format: 'pem' }).toString());
}

const label = 'RSA PRIVATE KEY';
const expectedFormat = `PKCS#1 PEM of an RSA key ("BEGIN ${label}"; convert with openssl rsa -traditional)`;

/** Returns the text's only PEM block, which must be an RSA private key. */
function singleRsaBlock(text: string): string {
  const blocks = pemBlocks(text);
  const [block] = blocks;
  if (block === undefined)
    throw new TrustError('MALFORMED', `the key is not PEM; expected ${expectedFormat}`);
  if (blocks.length > 1) {
    throw new TrustError(
      'MALFORMED',
      `${blocks.length} PEM blocks instead of one; expected ${expectedFormat}`,
    );
  }
  if (block.label !== label) {
    throw new TrustError(
      'KEY_UNSUITABLE',
      `the key is a PEM block "${block.label}"; expected ${expectedFormat}`,
    );
  }
  return block.text;
}

/** RFC 1421, section 4.6.1.1, as OpenSSL and Go write it. */
function isEncrypted(pem: string): boolean {
  return /^Proc-Type:[ \t]*4,[ \t]*ENCRYPTED[ \t]*\r?$/m.test(pem);
}

/** Discards OpenSSL's error message, which names the decoder but not the problem. */
function parse(input: { key: string; passphrase?: Buffer }, errorMessage: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey({ ...input, format: 'pem' });
  } catch {
    throw new TrustError('MALFORMED', errorMessage);
  }
  if (key.asymmetricKeyType !== 'rsa') throw new TrustError('MALFORMED', errorMessage);
  return key;
}
