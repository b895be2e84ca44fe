import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decryptKey, encryptKey, newX25519Pair, sharedSecret } from './key-transfer.js';
import { Secret } from './secret.js';
import { TrustError } from './trust-error.js';

const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const plain = privateKey.export({ type: 'pkcs1', format: 'pem' }).toString();
const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const passphrase = Buffer.alloc(32, 0xa5);

function trustErrorOf(attempt: () => unknown): TrustError {
  try {
    attempt();
  } catch (error) {
    if (error instanceof TrustError) return error;
    throw error;
  }
  throw new Error('expected a TrustError');
}

describe('key exchange', () => {
  test('gives both sides the same 32 bytes', () => {
    const node = newX25519Pair();
    const provisioner = newX25519Pair();
    const secret = sharedSecret(provisioner.privateKey, node.publicKey);
    expect(secret).toHaveLength(32);
    expect(secret).toEqual(sharedSecret(node.privateKey, provisioner.publicKey));
  });

  test('generates a different key pair each time', () => {
    expect(newX25519Pair().publicKey).not.toEqual(newX25519Pair().publicKey);
  });

  test.each([0, 31, 33])('rejects a key of %d bytes', (length) => {
    const { privateKey: ours } = newX25519Pair();
    expect(trustErrorOf(() => sharedSecret(ours, Buffer.alloc(length, 9))).fault).toBe('MALFORMED');
  });

  test('rejects a low-order point', () => {
    const { privateKey: ours } = newX25519Pair();
    for (const key of [Buffer.alloc(32), Buffer.from(`01${'00'.repeat(31)}`, 'hex')]) {
      expect(trustErrorOf(() => sharedSecret(ours, key)).fault).toBe('MALFORMED');
    }
  });
});

describe('an encrypted key', () => {
  test('is legacy PEM that OpenSSL can read', () => {
    const pem = encryptKey(new Secret(plain), passphrase);
    expect(pem).toMatch(
      /^-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,[0-9A-F]{32}\n\n/,
    );
    expect(createPrivateKey({ key: pem, passphrase }).export({ type: 'pkcs1', format: 'pem' })).toBe(plain);
  });

  test('round-trips with any passphrase bytes', async () => {
    const bytes = fc.uint8Array({ minLength: 32, maxLength: 32 });
    const withNul = bytes.map((value) => Buffer.concat([Buffer.alloc(2), value.subarray(2)]));
    await fc.assert(
      fc.property(fc.oneof(bytes, withNul), (secret) => {
        expect(decryptKey(encryptKey(new Secret(plain), secret), secret).reveal()).toBe(plain);
      }),
      { numRuns: 20 },
    );
  });

  test('cannot be decrypted with another passphrase', () => {
    const pem = encryptKey(new Secret(plain), passphrase);
    // About one wrong passphrase in 256 yields valid padding, so try enough to hit some.
    for (let attempt = 0; attempt < 500; attempt += 1) {
      const other = Buffer.from(passphrase);
      other.writeUInt16BE(attempt, 3);
      expect(trustErrorOf(() => decryptKey(pem, other)).fault).toBe('MALFORMED');
    }
  });

  test('yields an RSA key or a TrustError if corrupted', async () => {
    const pem = encryptKey(new Secret(plain), passphrase);
    const [start, end] = [pem.indexOf('\n\n') + 2, pem.lastIndexOf('\n-----END')];
    await fc.assert(
      fc.property(
        fc.integer({ min: start, max: end - 1 }),
        fc.constantFrom('A', 'z', '!', '-'),
        (index, other) => {
          const changed = `${pem.slice(0, index)}${other}${pem.slice(index + 1)}`;
          try {
            // CBC does not detect every change, but any accepted result must still be an RSA key.
            expect(decryptKey(changed, passphrase).reveal()).toMatch(/^-----BEGIN RSA PRIVATE KEY-----/);
          } catch (error) {
            expect(error).toBeInstanceOf(TrustError);
          }
        },
      ),
    );
  });
});

test('ignores whitespace and text around a key', () => {
  const pem = encryptKey(new Secret(`Key of n1\r\n${plain.replaceAll('\n', '\r\n')}\n\n`), passphrase);
  expect(decryptKey(`\n${pem}\n`, passphrase).reveal()).toBe(plain);
});

test.each<[string, string, string, RegExp]>([
  ['PKCS#8', pkcs8, 'KEY_UNSUITABLE', /"PRIVATE KEY".*PKCS#1.*openssl rsa -traditional/],
  ['an EC key', ec.export({ type: 'sec1', format: 'pem' }).toString(), 'KEY_UNSUITABLE', /"EC PRIVATE KEY"/],
  [
    'a key that is encrypted',
    encryptKey(new Secret(plain), passphrase),
    'KEY_UNSUITABLE',
    /encrypted already/,
  ],
  ['two keys', plain + plain, 'MALFORMED', /2 PEM blocks/],
  ['non-PEM text', 'swordfish', 'MALFORMED', /not PEM/],
  ['empty input', '', 'MALFORMED', /not PEM/],
  ['corrupt PEM', plain.replace(/\n[^-]+\n/, '\nswordfish\n'), 'MALFORMED', /cannot be read/],
])('encryptKey rejects %s without quoting the input', (_what, key, fault, message) => {
  const error = trustErrorOf(() => encryptKey(new Secret(key), passphrase));
  expect(error.fault).toBe(fault);
  expect(error.message).toMatch(message);
  expect(`${error.message}${error.cause}`).not.toMatch(/swordfish|MII/);
});

test.each<[string, string]>([
  ['an unencrypted key', plain],
  ['non-PEM text', 'swordfish'],
  ['a header without a cipher', plain.replace('KEY-----\n', 'KEY-----\nProc-Type: 4,ENCRYPTED\n\n')],
])('decryptKey rejects %s', (_what, pem) => {
  expect(trustErrorOf(() => decryptKey(pem, passphrase)).fault).toBe('MALFORMED');
});
