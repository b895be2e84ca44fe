// Extracts the validity period, subject alternative names and extended key usages from a certificate.

import { X509Certificate } from 'node:crypto';
import type { AlternativeName } from './roles.ts';

export type Usage = 'serverAuth' | 'clientAuth';

export interface CertificateFacts {
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** The URI and DNS subject alternative names, unmodified. */
  readonly names: readonly AlternativeName[];
  /** Empty if the certificate has no extended key usage extension. */
  readonly usages: ReadonlySet<Usage>;
}

const usageOf: Readonly<Record<string, Usage>> = {
  '1.3.6.1.5.5.7.3.1': 'serverAuth',
  '1.3.6.1.5.5.7.3.2': 'clientAuth',
};

/**
 * Parses a certificate with OpenSSL, because the X.509 library takes longer to load than most commands take to run.
 * A malformed extension counts as absent. TLS verification rejects such a certificate.
 *
 * @param certificate DER, PEM or a parsed certificate
 * @throws Error if the certificate is malformed
 */
export function readCertificate(certificate: Buffer | string | X509Certificate): CertificateFacts {
  const parsed = certificate instanceof X509Certificate ? certificate : new X509Certificate(certificate);
  const notBefore = Date.parse(parsed.validFrom);
  const notAfter = Date.parse(parsed.validTo);
  if (Number.isNaN(notBefore) || Number.isNaN(notAfter)) {
    throw new Error('the certificate has a malformed validity period');
  }
  return {
    notBefore,
    notAfter,
    // Node.js escapes every comma inside a name, so no name can pass for two.
    names: (parsed.subjectAltName ?? '').split(', ').flatMap((entry) => parseName(entry) ?? []),
    // Despite its name, `keyUsage` has the extended key usages.
    usages: new Set((parsed.keyUsage ?? []).flatMap((id) => usageOf[id] ?? [])),
  };
}

/** Parses an entry of `subjectAltName`, whose value is a JSON string if it has special characters. */
function parseName(entry: string): AlternativeName | undefined {
  const [, kind, text = ''] = /^(URI|DNS):(.*)$/s.exec(entry) ?? [];
  if (kind !== 'URI' && kind !== 'DNS') return undefined;
  return { kind, value: text.startsWith('"') ? JSON.parse(text) : text };
}
