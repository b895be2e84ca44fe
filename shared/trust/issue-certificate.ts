// Generates keys and certificates for boots and for the development CA.

import { createPrivateKey, randomBytes, webcrypto } from 'node:crypto';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from './x509.js';

export interface NewCertificate {
  readonly commonName: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** DNS names, IP addresses and URIs. */
  readonly dns?: readonly string[];
  readonly ips?: readonly string[];
  readonly uris?: readonly string[];
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[];
  /** A certificate authority. Default false. */
  readonly ca?: boolean;
}

/** A certificate and its key, both PEM; the key is PKCS#8, ECDSA P-256. */
export interface IssuedCertificate {
  readonly certificatePem: string;
  readonly keyPem: string;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/**
 * Generates a key pair and a certificate for it.
 *
 * @param issuer undefined for a self-signed certificate
 * @throws Error if the issuer's key is not ECDSA P-256
 */
export async function issueCertificate(
  request: NewCertificate,
  issuer?: IssuedCertificate,
): Promise<IssuedCertificate> {
  const pair = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const subject = [{ CN: [request.commonName] }];
  const issuerCertificate = issuer && new X509Certificate(issuer.certificatePem);
  const certificate = await X509CertificateGenerator.create({
    serialNumber: newSerial(),
    subject,
    issuer: issuerCertificate?.subjectName ?? subject,
    notBefore: request.notBefore,
    notAfter: request.notAfter,
    publicKey: pair.publicKey,
    signingKey: issuer === undefined ? pair.privateKey : await importKey(issuer.keyPem),
    signingAlgorithm: algorithm,
    extensions: [
      ...extensionsOf(request),
      await SubjectKeyIdentifierExtension.create(pair.publicKey),
      ...(issuerCertificate ? [await authorityKeyIdOf(issuerCertificate)] : []),
    ],
  });
  const pkcs8 = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', pair.privateKey));
  const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
  return {
    certificatePem: `${certificate.toString('pem').trimEnd()}\n`,
    keyPem: key.export({ format: 'pem', type: 'pkcs8' }).toString(),
  };
}

/**
 * Returns 128 bits starting with 01, so the serial is positive and has a fixed length (RFC 5280, section
 * 4.1.2.2).
 */
export function newSerial(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

/** Imports the issuer's private key for signing. */
function importKey(pem: string): Promise<webcrypto.CryptoKey> {
  const pkcs8 = createPrivateKey(pem).export({ format: 'der', type: 'pkcs8' });
  return webcrypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']);
}

function extensionsOf({ ca = false, ...request }: NewCertificate): Extension[] {
  const usage = ca ? KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign : KeyUsageFlags.digitalSignature;
  const extensions: Extension[] = [
    new BasicConstraintsExtension(ca, undefined, true),
    new KeyUsagesExtension(usage, true),
  ];
  const usages = request.usages ?? [];
  if (usages.length > 0) {
    extensions.push(new ExtendedKeyUsageExtension(usages.map((name) => ExtendedKeyUsage[name])));
  }
  const names: JsonGeneralName[] = [
    ...(request.dns ?? []).map((value) => ({ type: 'dns' as const, value })),
    ...(request.ips ?? []).map((value) => ({ type: 'ip' as const, value })),
    ...(request.uris ?? []).map((value) => ({ type: 'url' as const, value })),
  ];
  if (names.length > 0) extensions.push(new SubjectAlternativeNameExtension(names));
  return extensions;
}

/** Reuses the issuer's subject key identifier, if it has one. */
export async function authorityKeyIdOf(issuer: X509Certificate): Promise<Extension> {
  const subjectKeyId = issuer.getExtension(SubjectKeyIdentifierExtension);
  if (subjectKeyId !== null) return new AuthorityKeyIdentifierExtension(subjectKeyId.keyId);
  return AuthorityKeyIdentifierExtension.create(issuer.publicKey);
}
