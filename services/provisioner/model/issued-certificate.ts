// Describes the certificates that a node was given, for inventories.

import type { X509Certificate } from 'node:crypto';
import { type Credential, type CredentialKind, credentialId } from '../../../shared/model/installation.ts';

/** Records and deliveries keep it whole, so property names are a stored format. host.proto documents them. */
export interface IssuedCertificate {
  readonly kind: CredentialKind;
  /** Empty unless it is a named TLS certificate. */
  readonly name: string;
  readonly serial: string;
  readonly names: readonly string[];
  /** Unix milliseconds. */
  readonly expiresAt: number;
}

/** A certificate from the helper can have any content. */
const limits = {
  /** The names of one certificate in a node record or an event. @limit store The others are omitted. */
  names: 100,
  /** The characters of a certificate's name in a node record or an event. @limit store The name is truncated. */
  nameLength: 253,
  serialLength: 128,
} as const;

export function describeX509(
  kind: CredentialKind,
  name: string,
  certificate: X509Certificate,
): IssuedCertificate {
  return {
    kind,
    name,
    serial: certificate.serialNumber.slice(0, limits.serialLength),
    names: namesOf(certificate)
      .slice(0, limits.names)
      .map((each) => each.slice(0, limits.nameLength)),
    expiresAt: Date.parse(certificate.validTo),
  };
}

/** Node.js escapes commas and control characters in these fields, so the separators are unambiguous. */
function namesOf({ subjectAltName, subject = '' }: X509Certificate): string[] {
  if (subjectAltName) return subjectAltName.split(', ').map((entry) => entry.slice(entry.indexOf(':') + 1));
  return subject.split('\n').flatMap((part) => (part.startsWith('CN=') ? part.slice('CN='.length) : []));
}

/**
 * Describes the certificates among a node's credentials. Agents report no serial, so the expiry identifies a known one.
 * Any other has neither a serial nor names.
 */
export function describeCredentials(
  credentials: readonly Credential[],
  known: readonly IssuedCertificate[],
): IssuedCertificate[] {
  const certificates = credentials.flatMap((credential) => {
    const { kind, name = '', expiresAt } = credential;
    if (kind === 'SERVER_TOKEN' || expiresAt === undefined) return [];
    const id = credentialId(credential);
    const found = known.find((each) => credentialId(each) === id && each.expiresAt === expiresAt);
    return found ?? { kind, name, serial: '', names: [], expiresAt };
  });
  return inOrder(certificates);
}

/** A fixed order keeps the lists of two runs comparable. */
export function inOrder(certificates: readonly IssuedCertificate[]): IssuedCertificate[] {
  return certificates.toSorted((one, other) => (credentialId(one) < credentialId(other) ? -1 : 1));
}
