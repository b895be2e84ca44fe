// The TPM 2.0 public area (TPM 2.0 Library, part 2, TPM2B_PUBLIC), and the proof that a node has a TPM.

import { createHash, createHmac, createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';

export type TpmAlgorithm = 'rsa2048' | 'ecc256' | 'ecc384';

export interface TpmPublic {
  readonly algorithm: TpmAlgorithm;
  readonly key: KeyObject;
  /** The hash of the key's name and of its key derivations. */
  readonly hash: 'sha256' | 'sha384';
  /** How the TPM identifies the key. */
  readonly name: Buffer;
  /** TPMA_OBJECT. */
  readonly attributes: number;
  /** The size of the AES key with which it protects other objects, or 0. */
  readonly aesBits: number;
}

export class TpmFormatError extends Error {
  override readonly name = 'TpmFormatError';
  readonly reason = 'TPM_FORMAT_INVALID';
}

/** TPM_ALG_ID. */
const ids = { rsa: 0x01, aes: 0x06, null: 0x10, ecc: 0x23, cfb: 0x43 } as const;
const hashes: Readonly<Record<number, TpmPublic['hash']>> = { 11: 'sha256', 12: 'sha384' };
const curves: Readonly<Record<number, 256 | 384>> = { 3: 256, 4: 384 };

/** @throws TpmFormatError if the structure is malformed, or the key is not RSA-2048, P-256 or P-384 */
export function parseTpmPublic(bytes: Buffer): TpmPublic {
  const reader = new TpmReader(bytes);
  if (reader.uint(2) !== bytes.length - 2) invalid('its size is wrong');
  const type = reader.uint(2);
  const hash = hashes[reader.uint(2)] ?? invalid('its hash is not SHA-256 or SHA-384');
  const attributes = reader.uint(4);
  reader.sized(); // authPolicy
  const cipher = reader.uint(2);
  const aesBits = cipher === ids.null ? 0 : reader.uint(2);
  if (
    cipher !== ids.null &&
    (cipher !== ids.aes || ![128, 256].includes(aesBits) || reader.uint(2) !== ids.cfb)
  )
    invalid('its cipher is not AES-128 or AES-256 in CFB mode');
  reader.skipScheme();
  if (type !== ids.rsa && type !== ids.ecc) invalid('it is not an RSA or ECC key');
  const [algorithm, jwk] = type === ids.rsa ? readRsa(reader) : readEcc(reader);
  if (reader.offset !== bytes.length) invalid('it has trailing bytes');
  const name = Buffer.concat([bytes.subarray(4, 6), createHash(hash).update(bytes.subarray(2)).digest()]);
  try {
    return { algorithm, key: createPublicKey({ key: jwk, format: 'jwk' }), hash, name, attributes, aesBits };
  } catch (cause) {
    throw new TpmFormatError('its key is invalid', { cause });
  }
}

function readRsa(reader: TpmReader): [TpmAlgorithm, webcrypto.JsonWebKey] {
  const [bits, exponent, modulus] = [reader.uint(2), reader.uint(4), reader.sized()];
  if (bits !== 2_048 || modulus.length !== 256 || ![0, 65_537].includes(exponent))
    invalid('it is not RSA-2048 with the exponent 65537');
  return ['rsa2048', { kty: 'RSA', n: modulus.toString('base64url'), e: 'AQAB' }];
}

function readEcc(reader: TpmReader): [TpmAlgorithm, webcrypto.JsonWebKey] {
  const bits = curves[reader.uint(2)] ?? invalid('its curve is not P-256 or P-384');
  reader.skipScheme();
  // A TPM may leave out leading zeros.
  const coordinate = () =>
    Buffer.from(
      reader
        .sized()
        .toString('hex')
        .padStart(bits / 4, '0'),
      'hex',
    ).toString('base64url');
  return [`ecc${bits}`, { kty: 'EC', crv: `P-${bits}`, x: coordinate(), y: coordinate() }];
}

function invalid(why: string): never {
  throw new TpmFormatError(why);
}

/** Reads the fields of a TPM structure. Methods throw TpmFormatError if it is truncated. */
export class TpmReader {
  offset = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  uint(size: number): number {
    return this.#take(size).readUIntBE(0, size);
  }

  sized(): Buffer {
    return this.#take(this.uint(2));
  }

  /** Skips an algorithm and its hash. */
  skipScheme(): void {
    if (this.uint(2) !== ids.null) this.uint(2);
  }

  #take(size: number): Buffer {
    this.offset += size;
    if (this.offset > this.#bytes.length) invalid('it is truncated');
    return this.#bytes.subarray(this.offset - size, this.offset);
  }
}

/** Returns the hex SHA-256 of an endorsement key's SubjectPublicKeyInfo (DER). */
export function ekSha256(key: KeyObject): string {
  return createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('hex');
}

/** The machine and the run that a proof is valid for. */
export interface TpmSubject {
  readonly identity: string;
  /** The fingerprint. */
  readonly nodeKey: string;
  readonly runId: string;
}

/** @param secret the secret that only the TPM can recover */
export function tpmProof(secret: Buffer, { identity, nodeKey, runId }: TpmSubject): Buffer {
  return createHmac('sha256', secret)
    .update(['slipway-tpm-proof-v1', identity, nodeKey, runId].join('\n'))
    .digest();
}
