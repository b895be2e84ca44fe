// Builds issuer chains, for diagnostics and for revoking access. Only OpenSSL's verification grants access.

import { hash, X509Certificate } from 'node:crypto';
import { ignoreErrors } from '../errors.js';

/**
 * Builds a chain by matching names, key identifiers and signatures.
 *
 * @returns the certificate followed by its issuers, up to a self-signed one or the last one among the
 *   candidates
 */
export function buildCertificatePath(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate[] {
  const path = [certificate];
  let last = certificate;
  while (!isSelfSigned(last)) {
    const issuer = candidates.find((candidate) => hasIssued(candidate, last));
    if (issuer === undefined || path.includes(issuer)) break;
    path.push(issuer);
    last = issuer;
  }
  return path;
}

/** Returns whether the path contains one of the authorities. */
export function containsAuthority(
  path: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  return path.some((each) => authorities.some(({ raw }) => raw.equals(each.raw)));
}

export function isSelfSigned(certificate: X509Certificate): boolean {
  return certificate.checkIssued(certificate);
}

function hasIssued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return issuer.ca && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

const pemCertificate =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]*-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g;

/** Returns each PEM certificate in the text as a separate string. */
export function pemCertificates(text: string): string[] {
  return text.match(pemCertificate) ?? [];
}

/** Returns every certificate in a PEM text. @throws Error if one is malformed */
export function parseCertificates(text: string): X509Certificate[] {
  return pemCertificates(text).map((pem) => new X509Certificate(pem));
}

/** Returns the first certificate in PEM or DER, or undefined if it cannot be parsed. */
export function tryParseCertificate(encoded: string | Buffer): X509Certificate | undefined {
  return ignoreErrors(() => new X509Certificate(encoded));
}

/** Identifies a list of CA certificates in PEM, as `Credential.authority` in installation.proto specifies. */
export function authorityDigest(certificates: readonly string[]): string {
  return hash('sha256', certificates.join('').replaceAll(/\s/g, '')).slice(0, 16);
}
