// Signs and verifies node reports. Each report is signed with the boot key, which binds it to one boot.

import { createHash, type KeyObject, sign, verify, X509Certificate } from 'node:crypto';
import type { BootKeyCache } from './boot-keys.ts';
import { TrustError } from './trust-error.ts';

const signaturePrefix = Buffer.from('slipway/v1/report\n');
const streamPrefix = Buffer.from('slipway/v1/call-home\n');

/** Far above realistic sizes. Larger input is rejected without parsing. */
const maxCertificateBytes = 16 * 1024;
const maxSignatureBytes = 1024;

/** A serialised report with the sender's boot certificate and signature. */
export interface SignedReport {
  readonly report: Uint8Array;
  /** DER. */
  readonly certificate: Uint8Array;
  readonly signature: Uint8Array;
}

/** @returns lower case hex SHA-256 of a certificate in DER */
export function certificateSha256(der: Uint8Array): string {
  return createHash('sha256').update(der).digest('hex');
}

/**
 * Signs "slipway/v1/report\n" followed by the report. ECDSA and RSA use SHA-256, and ECDSA signatures are
 * DER.
 */
export function signReport(report: Uint8Array, bootKey: KeyObject): Buffer {
  return sign(digestFor(bootKey), signedBytes(report), bootKey);
}

/** A signature that binds a report to one call-home stream, so that a replayed report cannot start another. */
export interface StreamProof {
  /** Chosen by discovery. It has a fixed length. */
  readonly nonce: Uint8Array;
  readonly signature: Uint8Array;
}

/** Signs "slipway/v1/call-home\n", the nonce and the report, with the same algorithm as {@link signReport}. */
export function signStreamNonce(nonce: Uint8Array, report: Uint8Array, bootKey: KeyObject): Buffer {
  return sign(digestFor(bootKey), Buffer.concat([streamPrefix, nonce, report]), bootKey);
}

/** @throws TrustError SIGNATURE */
export function verifyStreamProof(
  { nonce, signature }: StreamProof,
  report: Uint8Array,
  key: KeyObject,
): void {
  const signed = Buffer.concat([streamPrefix, nonce, report]);
  if (signature.length > maxSignatureBytes || !verify(digestFor(key), signed, key, signature)) {
    throw new TrustError('SIGNATURE', "the stream's nonce is not signed by the certificate's key");
  }
}

/** The verified sender of a report. */
export interface Sender {
  /** Lower case hex. */
  readonly certificateSha256: string;
  readonly key: KeyObject;
}

/**
 * Verifies a report's signature against its boot certificate. The certificate's dates and issuer are ignored.
 *
 * @param keys a cache of parsed keys. Without it, the certificate is parsed every time.
 * @throws TrustError MALFORMED, KEY_UNSUITABLE, SIGNATURE
 */
export function verifyReport(
  { report, certificate, signature }: SignedReport,
  keys?: Pick<BootKeyCache, 'get'>,
): Sender {
  const hash = certificateSha256(certificate);
  const key = keys?.get(hash) ?? bootKeyOf(certificate);
  checkSignature(report, key, signature);
  return { certificateSha256: hash, key };
}

function signedBytes(report: Uint8Array): Buffer {
  return Buffer.concat([signaturePrefix, report]);
}

function digestFor(key: KeyObject): 'sha256' | null {
  return key.asymmetricKeyType === 'ed25519' ? null : 'sha256';
}

function checkSignature(report: Uint8Array, key: KeyObject, signature: Uint8Array): void {
  if (signature.length > maxSignatureBytes || !verify(digestFor(key), signedBytes(report), key, signature)) {
    throw new TrustError('SIGNATURE', "the report is not signed by the certificate's key");
  }
}

function bootKeyOf(der: Uint8Array): KeyObject {
  if (der.length > maxCertificateBytes) {
    throw new TrustError('MALFORMED', `a certificate of ${der.length} bytes is too large`);
  }
  const { raw, publicKey: key } = parseCertificate(der);
  // Reject PEM and trailing bytes, which would give the same certificate a different hash.
  if (!raw.equals(der))
    throw new TrustError('MALFORMED', 'the certificate must be DER without trailing data');
  if (!isSuitable(key))
    throw new TrustError('KEY_UNSUITABLE', "the certificate's key type or size is not accepted");
  return key;
}

function parseCertificate(der: Uint8Array): { readonly raw: Buffer; readonly publicKey: KeyObject } {
  try {
    const { raw, publicKey } = new X509Certificate(der);
    return { raw, publicKey };
  } catch (error) {
    throw new TrustError('MALFORMED', 'the certificate cannot be read', { cause: error });
  }
}

/** A larger exponent can make verification a hundred times slower, and the sender is unauthenticated. */
const maxRsaExponent = 2n ** 32n;

const curves: ReadonlySet<string> = new Set(['prime256v1', 'secp384r1', 'secp521r1']);

function isSuitable(key: KeyObject): boolean {
  const { namedCurve = '', modulusLength = 0, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  switch (key.asymmetricKeyType) {
    case 'ed25519':
      return true;
    case 'ec':
      return curves.has(namedCurve);
    case 'rsa':
      return modulusLength >= 2048 && modulusLength <= 8192 && publicExponent < maxRsaExponent;
    default:
      return false;
  }
}
