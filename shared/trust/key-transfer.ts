// Parses a supplied private key, and encrypts it for transfer to a node, as legacy encrypted PEM with an X25519 shared secret
// as the passphrase.

import { createPrivateKey, diffieHellman, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { type PemBlock, pemBlocks } from './pem.ts';
import { publicKeyFromRaw, rawPublicKey } from './raw-keys.ts';
import { Secret } from './secret.ts';
import { TrustError } from './trust-error.ts';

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
 * Parses an unencrypted RSA or EC key in PKCS#8, PKCS#1 or SEC1 PEM. It ignores other text and other blocks, such as the
 * EC PARAMETERS that OpenSSL writes, or the attributes and certificates in an export of PKCS#12.
 *
 * @throws TrustError KEY_UNSUITABLE or MALFORMED. The message never quotes the key.
 */
export function parseSuppliedKey(key: Secret): KeyObject {
  const block = singleKeyBlock(key.reveal());
  if (block.label === 'ENCRYPTED PRIVATE KEY' || isEncrypted(block.text))
    throw new TrustError('KEY_UNSUITABLE', 'the key is encrypted; remove its passphrase with "openssl pkey"');
  if (block.label === 'OPENSSH PRIVATE KEY')
    throw new TrustError('KEY_UNSUITABLE', `the key has the format of OpenSSH; expected ${expectedFormat}`);
  return parse({ key: block.text }, 'the key is damaged, and cannot be read');
}

/**
 * Encrypts a private key with `Proc-Type: 4,ENCRYPTED` and AES-256-CBC. An RSA key becomes PKCS#1, which every agent accepts.
 * An EC key becomes SEC1, which needs `Features.ec_keys`.
 *
 * @param key as for {@link parseSuppliedKey}
 * @param passphrase the shared secret
 * @throws TrustError KEY_UNSUITABLE or MALFORMED. The message never quotes the key.
 */
export function encryptKey(key: Secret, passphrase: Uint8Array): string {
  return toTraditionalPem(parseSuppliedKey(key), {
    cipher: 'aes-256-cbc',
    passphrase: Buffer.from(passphrase),
  });
}

/**
 * Decrypts legacy encrypted PEM, such as the output of {@link encryptKey}.
 *
 * @returns an RSA key in PKCS#1 PEM, or an EC key in SEC1 PEM
 * @throws TrustError MALFORMED if the text is not encrypted PEM or the passphrase is wrong; KEY_UNSUITABLE for another type of key
 */
export function decryptKey(text: string, passphrase: Uint8Array): Secret {
  const block = singleKeyBlock(text);
  if (!isEncrypted(block.text)) throw new TrustError('MALFORMED', 'the key is not encrypted');
  const parsed = parse(
    { key: block.text, passphrase: Buffer.from(passphrase) },
    'the key cannot be decrypted: it is damaged, or was encrypted with another passphrase',
  );
  return new Secret(toTraditionalPem(parsed));
}

const expectedFormat = 'an RSA or EC private key in PEM (PKCS#8, PKCS#1 or SEC1)';

function singleKeyBlock(text: string): PemBlock {
  const blocks = pemBlocks(text);
  const keys = blocks.filter(({ label }) => label.endsWith('PRIVATE KEY'));
  if (keys.length > 1)
    throw new TrustError('MALFORMED', `there are ${keys.length} private keys; expected one`);
  if (keys[0] !== undefined) return keys[0];
  if (blocks[0] === undefined)
    throw new TrustError('MALFORMED', `the key is not PEM; expected ${expectedFormat}`);
  throw new TrustError(
    'KEY_UNSUITABLE',
    `the key is a PEM block "${blocks[0].label}"; expected ${expectedFormat}`,
  );
}

function toTraditionalPem(key: KeyObject, encryption?: { cipher: string; passphrase: Buffer }): string {
  const type = key.asymmetricKeyType === 'rsa' ? 'pkcs1' : 'sec1';
  return key.export({ type, format: 'pem', ...encryption }).toString();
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
  if (key.asymmetricKeyType === 'rsa' || key.asymmetricKeyType === 'ec') return key;
  throw new TrustError('KEY_UNSUITABLE', `the key has the type ${key.asymmetricKeyType}; expected RSA or EC`);
}
