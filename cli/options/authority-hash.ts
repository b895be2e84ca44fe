// Reads the hashes of the CA certificate that a provisioning token pins.

import type { X509Certificate } from 'node:crypto';
import { authorityToPin } from '../../shared/tls/authority-to-pin.ts';
import { pemCertificates, tryParseCertificate } from '../../shared/tls/certificate-chain.ts';
import { pinOf } from '../../shared/trust/ca-pin.ts';
import { UsageError } from '../command-error.ts';
import { readText } from '../files/read.ts';
import type { Terminal } from '../terminal.ts';

/**
 * @param issuedFile a certificate whose CA is selected if the file has several, as while the CA is being replaced
 * @returns the hex SHA-256 of the certificate and of its public key
 * @throws UsageError unless the file contains exactly one CA, or that of `issuedFile`
 */
export async function readAuthorityPin(
  path: string,
  terminal: Terminal,
  issuedFile?: string,
): Promise<ReturnType<typeof pinOf>> {
  const pem = await readText(path, 'the CA certificate', terminal);
  const count = pem.split('-----BEGIN CERTIFICATE-----').length - 1;
  if (count > 1) {
    const trusted = readableCertificates(pem);
    const chain = issuedFile
      ? readableCertificates(await readText(issuedFile, 'a certificate', terminal))
      : [];
    // Without a chain to decide, an unreadable certificate may be the intended one.
    const isDecidable = chain.length > 0 || trusted.length === count;
    const authority = isDecidable ? authorityToPin(trusted, chain, terminal.now().getTime()) : undefined;
    if (authority?.ca) return pinOf(authority);
    throw new UsageError(
      `${path} contains ${count} certificates: pass a file with only the root CA of discovery's certificate`,
    );
  }
  const certificate = tryParseCertificate(pem);
  if (certificate === undefined) throw new UsageError(`${path} is not a PEM certificate`);
  if (!certificate.ca) throw new UsageError(`${path} is not a CA certificate`);
  return pinOf(certificate);
}

function readableCertificates(text: string): X509Certificate[] {
  return pemCertificates(text).flatMap((pem) => tryParseCertificate(pem) ?? []);
}
