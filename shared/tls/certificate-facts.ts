// Extracts the validity period, subject alternative names and extended key usages from a certificate.

import type { X509Certificate as OpenSslCertificate } from 'node:crypto';
import {
  ExtendedKeyUsageExtension,
  SubjectAlternativeNameExtension,
  X509Certificate,
} from '../trust/x509.js';
import type { AlternativeName } from './roles.js';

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
 * Parses a certificate.
 *
 * @param certificate DER or PEM
 * @throws Error if the certificate is malformed
 */
export function readCertificate(certificate: Buffer | string): CertificateFacts {
  const parsed = new X509Certificate(certificate);
  const alternative = parsed.getExtension(SubjectAlternativeNameExtension);
  const extended = parsed.getExtension(ExtendedKeyUsageExtension);
  return {
    notBefore: parsed.notBefore.getTime(),
    notAfter: parsed.notAfter.getTime(),
    names: (alternative?.names.items ?? []).flatMap(({ type, value }): AlternativeName[] => {
      if (type === 'url') return [{ kind: 'URI', value }];
      return type === 'dns' ? [{ kind: 'DNS', value }] : [];
    }),
    usages: new Set((extended?.usages ?? []).flatMap((id) => usageOf[String(id)] ?? [])),
  };
}

/** Node.js quotes a name that contains a comma, so no entry of this form can be part of another. */
const plainName = /^(?:DNS:[\w.*-]+|IP Address:[\dA-F.:]+)$/;

/**
 * Like {@link readCertificate}, without the dates. Avoids its slow parser if OpenSSL has found usages, and only DNS names
 * and IP addresses.
 */
export function readAccessFacts(certificate: OpenSslCertificate): Pick<CertificateFacts, 'names' | 'usages'> {
  // Despite its name, `keyUsage` has the extended key usages.
  const { subjectAltName, keyUsage, raw } = certificate;
  const entries = subjectAltName?.split(', ');
  if (!keyUsage || !entries?.every((entry) => plainName.test(entry))) return readCertificate(raw);
  return {
    names: entries.flatMap((entry): AlternativeName[] =>
      entry.startsWith('DNS:') ? [{ kind: 'DNS', value: entry.slice(4) }] : [],
    ),
    usages: new Set(keyUsage.flatMap((id) => usageOf[id] ?? [])),
  };
}
