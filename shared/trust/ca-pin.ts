// The hashes with which a provisioning token pins the site's CA.

import { createHash, type X509Certificate } from 'node:crypto';
import { ignoreErrors } from '../errors.ts';
import { certificateSha256 } from './report-envelope.ts';

/** Both hashes are in lower-case hex. */
export interface CaPin {
  /** SHA-256 of the CA certificate (DER), or empty. */
  readonly caSha256: string;
  /** SHA-256 of the CA's public key (SPKI, DER), which a renewal keeps. Empty or absent in older tokens. */
  readonly caKeySha256?: string | undefined;
}

/** Returns both hashes of a CA certificate. */
export function pinOf(authority: X509Certificate): { caSha256: string; caKeySha256: string } {
  return { caSha256: certificateSha256(authority.raw), caKeySha256: keySha256(authority) };
}

/** Returns whether the token pins a CA at all. */
export function hasPin({ caSha256, caKeySha256 = '' }: CaPin): boolean {
  return caSha256 !== '' || caKeySha256 !== '';
}

/**
 * Selects the CA certificates that have the pinned key. The certificate that matches `caSha256` identifies that key
 * too, so that an older token accepts a renewal that is presented beside the original.
 */
export function pinnedAuthorities(candidates: readonly X509Certificate[], pin: CaPin): X509Certificate[] {
  const authorities = candidates.filter(({ ca }) => ca);
  const original = authorities.find(({ raw }) => certificateSha256(raw) === pin.caSha256);
  const keys = [pin.caKeySha256, original && keySha256(original)];
  return authorities.filter((authority) => keys.includes(keySha256(authority)));
}

/** Returns undefined for a key type that OpenSSL cannot read, which an unverified peer may send. */
function readKey(certificate: X509Certificate): Buffer | undefined {
  return ignoreErrors(() => certificate.publicKey.export({ type: 'spki', format: 'der' }));
}

/** Returns the hex SHA-256 of the public key (SPKI, DER). */
export function keySha256(certificate: X509Certificate): string {
  return createHash('sha256')
    .update(readKey(certificate) ?? certificate.raw)
    .digest('hex');
}
