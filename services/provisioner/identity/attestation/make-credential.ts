// TPM2_MakeCredential in software (TPM 2.0 Library, part 1, "Credential Protection").

import { createCipheriv, createECDH, createHash, createHmac, publicEncrypt, randomBytes } from 'node:crypto';
import type { TpmPublic } from '../../../../shared/trust/tpm.ts';

const identityLabel = Buffer.from('IDENTITY\0');

/** Encrypts a secret so that only the TPM with the endorsement key, and with the named object, can recover it. */
export function makeCredential(ek: TpmPublic, objectName: Buffer, secret: Buffer): Buffer {
  const { seed, encryptedSeed } = ek.algorithm === 'rsa2048' ? encryptSeed(ek) : agreeOnSeed(ek);
  // KDFa. One block is enough, because no key is longer than the hash.
  const derive = (label: string, context: Buffer, bits: number) =>
    createHmac(ek.hash, seed)
      .update(Buffer.concat([uint32(1), Buffer.from(`${label}\0`), context, uint32(bits)]))
      .digest()
      .subarray(0, bits / 8);
  const key = derive('STORAGE', objectName, ek.aesBits);
  const encrypted = createCipheriv(`aes-${ek.aesBits}-cfb`, key, Buffer.alloc(16)).update(sized(secret));
  const integrityKey = derive('INTEGRITY', Buffer.alloc(0), seed.length * 8);
  const integrity = createHmac(ek.hash, integrityKey).update(encrypted).update(objectName).digest();
  return Buffer.concat([sized(sized(integrity), encrypted), sized(encryptedSeed)]);
}

function encryptSeed({ key, hash }: TpmPublic) {
  const seed = randomBytes(hash === 'sha256' ? 32 : 48);
  return { seed, encryptedSeed: publicEncrypt({ key, oaepHash: hash, oaepLabel: identityLabel }, seed) };
}

function agreeOnSeed({ key, hash, algorithm }: TpmPublic) {
  const { x = '', y = '' } = key.export({ format: 'jwk' });
  const [ekX, ekY] = [Buffer.from(x, 'base64url'), Buffer.from(y, 'base64url')];
  const ecdh = createECDH(algorithm === 'ecc256' ? 'prime256v1' : 'secp384r1');
  const point = ecdh.generateKeys().subarray(1);
  const [ownX, ownY] = [point.subarray(0, ekX.length), point.subarray(ekX.length)];
  const shared = ecdh.computeSecret(Buffer.concat([Buffer.of(4), ekX, ekY]));
  // KDFe.
  const seed = createHash(hash)
    .update(Buffer.concat([uint32(1), shared, identityLabel, ownX, ekX]))
    .digest();
  return { seed, encryptedSeed: Buffer.concat([sized(ownX), sized(ownY)]) };
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Returns a TPM2B. */
function sized(...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([uint32(content.length).subarray(2), content]);
}
