// Creates the self-signed certificate that a boot uses to serve TLS and to sign its reports. Each boot gets a
// new one. It proves possession of its key, not the node's identity.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { issueCertificate } from '../../trust/issue-certificate.ts';
import { certificateSha256 } from '../../trust/report-envelope.ts';

export interface BootCertificate {
  readonly der: Buffer;
  /** Lower-case hex SHA-256 of the DER. */
  readonly sha256: string;
  readonly key: KeyObject;
  readonly certificatePem: string;
  readonly keyPem: string;
}

const dayMs = 86_400_000;
/** Peers pin the certificate by its hash. The validity period is wide so that clock errors do not matter. */
const validDays = 3_650;

/** @param now Unix milliseconds */
export async function newBootCertificate(commonName: string, now: number): Promise<BootCertificate> {
  const { certificatePem, keyPem } = await issueCertificate({
    commonName,
    notBefore: new Date(now - dayMs),
    notAfter: new Date(now + validDays * dayMs),
    usages: ['serverAuth'],
  });
  const der = new X509Certificate(certificatePem).raw;
  return {
    der,
    sha256: certificateSha256(der),
    key: createPrivateKey(keyPem),
    certificatePem,
    keyPem,
  };
}
