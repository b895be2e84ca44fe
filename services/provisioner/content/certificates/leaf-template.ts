// Builds and signs node certificates with the X.509 library's ASN.1 types. The library's generator is several times
// slower, because it parses each input and the finished certificate.

import { hash, type KeyObject, sign } from 'node:crypto';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { AsnConvert, AsnSerializer, OctetString } from '@peculiar/asn1-schema';
import * as schema from '@peculiar/asn1-x509';
import { type AsnType, BitString, Constructed, fromBER, Integer, Sequence } from 'asn1js';
import { authorityKeyIdOf, signingAlgorithmOf } from '../../../../shared/trust/issue-certificate.ts';
import * as x509 from '../../../../shared/trust/x509.ts';
import { oidOf, readDer, wholeBytes } from '../csr/der.ts';
import type { SigningRequest } from './signer.ts';

/** The parts that differ between the certificates of one CA. */
export interface Leaf extends Pick<SigningRequest, 'publicKeyPem' | 'names' | 'usage'> {
  /** Hexadecimal, positive and without leading zeros. */
  readonly serialNumber: string;
  /** Undefined gives an empty subject. */
  readonly commonName: string | undefined;
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** Returns the signed certificate in DER. */
export type SignLeaf = (leaf: Leaf) => Promise<Buffer>;

type Usage = 'serverAuth' | 'clientAuth';

const signInThreadPool = promisify(sign);
const rsaEncryption = '1.2.840.113549.1.1.1';
const contextSpecific = 3;

const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
const version = explicit(0, new Integer({ value: schema.Version.v3 }));
const noAuthority = blockOf(new x509.BasicConstraintsExtension(false, undefined, true).rawData);
const signingUsage = blockOf(new x509.KeyUsagesExtension(digitalSignature, true).rawData);
const rsaUsage = blockOf(new x509.KeyUsagesExtension(digitalSignature | keyEncipherment, true).rawData);
const singleUsages = { server: extendedUsages(['serverAuth']), client: extendedUsages(['clientAuth']) };

/**
 * Prepares the parts that all certificates of a CA share.
 *
 * @param usages the extended key usages of a leaf that names none
 * @throws Error if the key's type or size is unsuitable for a CA
 */
export async function leafTemplate(
  caDer: Buffer,
  key: KeyObject,
  usages: readonly Usage[],
): Promise<SignLeaf> {
  const ca = new x509.X509Certificate(caDer);
  const algorithm = signingAlgorithmOf(key);
  const algorithmId = AsnSerializer.toASN(new x509.AlgorithmProvider().toAsnAlgorithm(algorithm));
  const issuer = blockOf(ca.subjectName.toArrayBuffer());
  const authorityKeyId = blockOf((await authorityKeyIdOf(ca)).rawData);
  const defaultUsages = extendedUsages(usages);

  return async ({ serialNumber, commonName, notBefore, notAfter, publicKeyPem, names, usage }) => {
    const publicKey = Buffer.from(publicKeyPem.replaceAll(/-----.*?-----/g, ''), 'base64');
    const [keyAlgorithm, keyBits] = readDer(publicKey).children;
    const keyId = hash('sha1', wholeBytes(keyBits, 'the key'), 'buffer');
    const extensions = sequence(
      noAuthority,
      oidOf(keyAlgorithm?.children[0], 'the algorithm of the key') === rsaEncryption
        ? rsaUsage
        : signingUsage,
      usage ? singleUsages[usage] : defaultUsages,
      // RFC 5280 requires the extension to be critical if the subject is empty.
      extension(schema.id_ce_subjectAltName, alternativeNames(names), commonName === undefined),
      extension(schema.id_ce_subjectKeyIdentifier, new schema.SubjectKeyIdentifier(keyId)),
      authorityKeyId,
    );
    // TBSCertificate in RFC 5280, section 4.1.
    const toBeSigned = sequence(
      version,
      new Integer({ valueHex: Buffer.from(serialNumber, 'hex') }),
      algorithmId,
      issuer,
      AsnSerializer.toASN(new schema.Validity({ notBefore, notAfter })),
      blockOf(new x509.Name(commonName === undefined ? [] : [{ CN: [commonName] }]).toArrayBuffer()),
      blockOf(publicKey),
      explicit(3, extensions),
    );
    const signature = await signInThreadPool(
      algorithm.hash?.replace('-', ''),
      Buffer.from(toBeSigned.toBER()),
      key,
    );
    return Buffer.from(sequence(toBeSigned, algorithmId, new BitString({ valueHex: signature })).toBER());
  };
}

function alternativeNames(names: readonly string[]): schema.SubjectAlternativeName {
  return new schema.SubjectAlternativeName(
    names.map((name) => new schema.GeneralName(isIP(name) === 0 ? { dNSName: name } : { iPAddress: name })),
  );
}

function extendedUsages(usages: readonly Usage[]): AsnType {
  return blockOf(
    new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])).rawData,
  );
}

function extension(extnID: string, value: object, critical = false): AsnType {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return AsnSerializer.toASN(new schema.Extension({ extnID, critical, extnValue }));
}

function blockOf(der: ArrayBuffer | Buffer): AsnType {
  return fromBER(der).result;
}

function sequence(...value: AsnType[]): AsnType {
  return new Sequence({ value });
}

function explicit(tagNumber: number, content: AsnType): AsnType {
  return new Constructed({ idBlock: { tagClass: contextSpecific, tagNumber }, value: [content] });
}
