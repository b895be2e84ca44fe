// Creates CA and leaf certificates for tests, including invalid ones.

import { webcrypto } from 'node:crypto';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as schema from '@peculiar/asn1-x509';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  type Extension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '../../shared/trust/x509.ts';

export type KeyKind = 'P-256' | 'ED25519' | 'RSA';

export interface TestCertificateOptions {
  readonly name?: string;
  readonly key?: KeyKind;
  /** An existing key pair to reuse. By default a new pair is generated. */
  readonly keys?: CryptoKeyPair;
  /** If omitted, the certificate is self-signed. */
  readonly issuer?: TestCertificate;
  readonly ca?: boolean;
  readonly uris?: readonly string[];
  readonly dns?: readonly string[];
  readonly ips?: readonly string[];
  /** Extended key usages. If omitted, the certificate has no such extension. */
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[];
  /** Whether to include subject and authority key identifiers. Default true. */
  readonly keyIds?: boolean;
  /** Further extensions. */
  readonly extensions?: readonly Extension[];
  readonly notBefore?: Date;
  readonly notAfter?: Date;
}

/** A certificate and its key. */
export interface TestCertificate {
  readonly certificatePem: string;
  readonly keyPem: string;
  /** Lower case hex SHA-256 of the DER. */
  readonly sha256: string;
  readonly keys: CryptoKeyPair;
}

type CryptoKeyPair = webcrypto.CryptoKeyPair;

const algorithms = {
  'P-256': { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  ED25519: { name: 'Ed25519' },
  RSA: {
    name: 'RSASSA-PKCS1-v1_5',
    modulusLength: 2048,
    publicExponent: new Uint8Array([1, 0, 1]),
    hash: 'SHA-256',
  },
} as const;

const usageIds = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

export const dayMs = 86_400_000;

let serial = 1;

export async function makeCertificate(options: TestCertificateOptions = {}): Promise<TestCertificate> {
  const algorithm = algorithms[options.key ?? 'P-256'];
  const keys =
    options.keys ??
    ((await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as CryptoKeyPair);
  const names = [
    ...(options.uris ?? []).map((value) => new schema.GeneralName({ uniformResourceIdentifier: value })),
    ...(options.dns ?? []).map((value) => new schema.GeneralName({ dNSName: value })),
    ...(options.ips ?? []).map((value) => new schema.GeneralName({ iPAddress: value })),
  ];
  const subject = `CN=${options.name ?? 'test'}`;
  const issuer = options.issuer && new X509Certificate(options.issuer.certificatePem);
  const signingKey = options.issuer?.keys.privateKey ?? keys.privateKey;
  const issuerKey = issuer?.publicKey ?? keys.publicKey;
  const certificate = await X509CertificateGenerator.create({
    serialNumber: (serial++).toString(16).padStart(4, '0'),
    subject,
    issuer: issuer?.subject ?? subject,
    notBefore: options.notBefore ?? new Date(Date.now() - dayMs),
    notAfter: options.notAfter ?? new Date(Date.now() + 30 * dayMs),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: { hash: 'SHA-256', ...signingKey.algorithm },
    extensions: [
      new BasicConstraintsExtension(options.ca ?? false, undefined, true),
      ...(options.keyIds === false
        ? []
        : [
            await SubjectKeyIdentifierExtension.create(keys.publicKey),
            await AuthorityKeyIdentifierExtension.create(issuerKey),
          ]),
      ...(names.length > 0 ? [alternativeNames(names)] : []),
      ...(options.usages
        ? [new ExtendedKeyUsageExtension(options.usages.map((usage) => usageIds[usage]))]
        : []),
      ...(options.extensions ?? []),
    ],
  });
  const pkcs8 = await webcrypto.subtle.exportKey('pkcs8', keys.privateKey);
  const base64 = Buffer.from(pkcs8).toString('base64');
  const hash = await webcrypto.subtle.digest('SHA-256', certificate.rawData);
  return {
    certificatePem: `${certificate.toString('pem')}\n`,
    keyPem: `-----BEGIN PRIVATE KEY-----\n${base64.replaceAll(/.{64}/g, '$&\n').trimEnd()}\n-----END PRIVATE KEY-----\n`,
    sha256: Buffer.from(hash).toString('hex'),
    keys,
  };
}

/** Creates a CA certificate. */
export function makeAuthority(options: Omit<TestCertificateOptions, 'ca'> = {}): Promise<TestCertificate> {
  return makeCertificate({ name: 'test CA', ...options, ca: true });
}

/** Encodes the extension with the layer below the X.509 library, because the library refuses a name that is not ASCII. */
function alternativeNames(names: schema.GeneralName[]): Extension {
  const extnValue = new OctetString(AsnConvert.serialize(new schema.GeneralNames(names)));
  const extension = new schema.Extension({ extnID: schema.id_ce_subjectAltName, extnValue });
  return new SubjectAlternativeNameExtension(AsnConvert.serialize(extension));
}
