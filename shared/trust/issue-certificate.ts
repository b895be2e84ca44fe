// Generates and renews certificates for boots and for a site's own CAs.

import { createPrivateKey, type KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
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
} from './x509.ts';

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

/** A CA's key in the form that the certificate generator takes. */
export interface CertificateSigningKey {
  readonly signingKey: webcrypto.CryptoKey;
  readonly signingAlgorithm: { readonly name: string; readonly hash?: string; readonly namedCurve?: string };
}

export const supportedKeys = 'RSA with 2048 bits or more, ECDSA P-256, P-384 or P-521, or Ed25519';

const algorithms: Readonly<Record<string, CertificateSigningKey['signingAlgorithm']>> = {
  rsa: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  prime256v1: algorithm,
  secp384r1: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  ed25519: { name: 'Ed25519' },
};

/**
 * Generates a key pair and a certificate for it.
 *
 * @param issuer undefined for a self-signed certificate
 * @throws Error if the issuer's key is unsuitable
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
    ...(issuer === undefined
      ? { signingKey: pair.privateKey, signingAlgorithm: algorithm }
      : await importSigningKey(createPrivateKey(issuer.keyPem))),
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

/**
 * Signs a certificate again with new dates. It keeps its key, subject and extensions.
 *
 * @param issuer the certificate itself, if it is self-signed
 * @throws Error if the issuer's key is unsuitable
 */
export async function renewCertificate(
  pem: string,
  {
    hosts = [],
    ...dates
  }: Pick<NewCertificate, 'notBefore' | 'notAfter'> & { readonly hosts?: readonly string[] },
  issuer: IssuedCertificate,
): Promise<string> {
  const [old, authority] = [new X509Certificate(pem), new X509Certificate(issuer.certificatePem)];
  const names = old.getExtension(SubjectAlternativeNameExtension);
  const added = hosts.map((value): JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }));
  const changed = [await authorityKeyIdOf(authority)];
  if (added.length > 0)
    changed.push(
      new SubjectAlternativeNameExtension([...(names?.names.toJSON() ?? []), ...added], names?.critical),
    );
  const certificate = await X509CertificateGenerator.create({
    serialNumber: newSerial(),
    subject: old.subjectName,
    issuer: authority.subjectName,
    ...dates,
    publicKey: old.publicKey,
    ...(await importSigningKey(createPrivateKey(issuer.keyPem))),
    extensions: [
      ...old.extensions.filter(({ type }) => !changed.some((each) => each.type === type)),
      ...changed,
    ],
  });
  return `${certificate.toString('pem').trimEnd()}\n`;
}

/** @throws Error if the key's type or size is unsuitable for a CA */
export function signingAlgorithmOf(key: KeyObject): CertificateSigningKey['signingAlgorithm'] {
  const { namedCurve, modulusLength = 2048 } = key.asymmetricKeyDetails ?? {};
  const signingAlgorithm = algorithms[namedCurve ?? key.asymmetricKeyType ?? ''];
  if (signingAlgorithm === undefined || modulusLength < 2048)
    throw new Error(`the key must be ${supportedKeys}`);
  return signingAlgorithm;
}

/** @throws Error if the key's type or size is unsuitable for a CA */
export async function importSigningKey(key: KeyObject): Promise<CertificateSigningKey> {
  const signingAlgorithm = signingAlgorithmOf(key);
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  return {
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, signingAlgorithm, false, ['sign']),
    signingAlgorithm,
  };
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
