import { describe, expect, test } from 'vitest';
import { keyFingerprint, parseFingerprint, proveNodeKey, verifyNodeKey } from './node-key.ts';
import { ed25519KeyFromSeed, rawPublicKey } from './raw-keys.ts';

/** The first key of RFC 8032, section 7.1, and what `ssh-keygen -l` prints for it. */
const key = ed25519KeyFromSeed(
  Buffer.from('9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60', 'hex'),
);
const fingerprint = 'SHA256:bbXpuKG6zhzdmnxq256TlqzFBzRl2f6OOg722cYNbU8';

describe('a fingerprint', () => {
  test("equals OpenSSH's", () => {
    expect(keyFingerprint(rawPublicKey(key))).toBe(fingerprint);
  });

  test.each([fingerprint, ` ${fingerprint}=\r\n`, fingerprint.replace('SHA', 'sha')])(
    'is read from %j',
    (text) => {
      expect(parseFingerprint(text)).toBe(fingerprint);
    },
  );

  test.each(['', fingerprint.slice(7), fingerprint.slice(0, -1), `${fingerprint}A`, `${fingerprint}\nx`])(
    'is not read from %j',
    (text) => {
      expect(parseFingerprint(text)).toBeUndefined();
    },
  );
});

describe('a proof', () => {
  const boot = { identity: 'n1', certificateSha256: 'a'.repeat(64) };
  const proof = proveNodeKey(boot, key);
  const fault = (name: string) => expect.objectContaining({ fault: name });

  test("gives the key's fingerprint", () => {
    expect(verifyNodeKey(proof, boot)).toBe(fingerprint);
  });

  test('is refused for another boot or name, and if it is cut short', () => {
    expect(() => verifyNodeKey(proof, { ...boot, certificateSha256: 'b'.repeat(64) })).toThrow(
      fault('SIGNATURE'),
    );
    expect(() => verifyNodeKey(proof, { ...boot, identity: 'n2' })).toThrow(fault('SIGNATURE'));
    expect(() => verifyNodeKey({ ...proof, signature: proof.signature.subarray(1) }, boot)).toThrow(
      fault('SIGNATURE'),
    );
  });

  test('is refused without a boot certificate', () => {
    const plain = { ...boot, certificateSha256: '' };
    expect(() => verifyNodeKey(proveNodeKey(plain, key), plain)).toThrow(fault('MALFORMED'));
  });

  test('is refused for a weak key, whose signature is valid for every message', () => {
    const neutral = Buffer.concat([Buffer.of(1), Buffer.alloc(31)]);
    const weak = { publicKey: neutral, signature: Buffer.concat([neutral, Buffer.alloc(32)]) };
    expect(() => verifyNodeKey(weak, boot)).toThrow(fault('MALFORMED'));
  });
});
