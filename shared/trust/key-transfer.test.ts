import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decryptKey, encryptKey, newX25519Pair, sharedSecret } from './key-transfer.ts';
import { Secret } from './secret.ts';
import { TrustError } from './trust-error.ts';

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

const sec1 = ec.export({ type: 'sec1', format: 'pem' }).toString();
const block = (label: string, base64: string) =>
  `-----BEGIN ${label}-----\n${base64}\n-----END ${label}-----\n`;
const bag = 'Bag Attributes\n    localKeyID: 01 00\nKey Attributes: <No Attributes>\n';

test.each([
  ['RSA in PKCS#8', pkcs8, plain],
  ['EC in PKCS#8', ec.export({ type: 'pkcs8', format: 'pem' }).toString(), sec1],
  ['EC in SEC1', sec1, sec1],
  ['EC after its parameters', block('EC PARAMETERS', 'BggqhkjOPQMBBw==') + sec1, sec1],
  ['an export of PKCS#12', bag + block('CERTIFICATE', 'AAAA') + bag + pkcs8, plain],
  ['a byte order mark and CRLF', `\ufeff${pkcs8.replaceAll('\n', '\r\n')}`, plain],
])('transfers %s', (_what, key, received) => {
  const pem = encryptKey(new Secret(key), passphrase);
  // Released agents accept only the label of PKCS#1.
  expect(pem.split('\n', 2)).toEqual([received.split('\n')[0], 'Proc-Type: 4,ENCRYPTED']);
  expect(decryptKey(pem, passphrase).reveal()).toBe(received);
});

test.each<[string, string, string, RegExp]>([
  [
    'an Ed25519 key',
    generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    'KEY_UNSUITABLE',
    /type ed25519; expected RSA or EC/,
  ],
  ['an SSH key', block('OPENSSH PRIVATE KEY', 'swordfish'), 'KEY_UNSUITABLE', /format of OpenSSH/],
  ['a certificate', block('CERTIFICATE', 'swordfish'), 'KEY_UNSUITABLE', /block "CERTIFICATE"/],
  [
    'encrypted PKCS#8',
    ec.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase }).toString(),
    'KEY_UNSUITABLE',
    /is encrypted; remove its passphrase/,
  ],
  [
    'a key that is encrypted',
    encryptKey(new Secret(plain), passphrase),
    'KEY_UNSUITABLE',
    /is encrypted; remove its passphrase/,
  ],
  ['two keys', plain + plain, 'MALFORMED', /2 private keys/],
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
