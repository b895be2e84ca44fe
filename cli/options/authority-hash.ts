// Reads the hashes of the CA certificate that a provisioning token pins.

import type { X509Certificate } from 'node:crypto';
import {
  hasKeyOf,
  latestFirst,
  pemCertificates,
  servicePath,
  tryParseCertificate,
} from '../../shared/tls/certificate-chain.js';
import { pinOf } from '../../shared/trust/ca-pin.js';
import { UsageError } from '../command-error.js';
import { readText } from '../files/read.js';
import type { Terminal } from '../terminal.js';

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
    const root =
      issuedFile && rootOf(await readText(issuedFile, 'a certificate', terminal), pem, terminal.now());
    if (root) return pinOf(root);
    // A renewed CA has several certificates with one key.
    const copies = latestFirst(pemCertificates(pem).flatMap((each) => tryParseCertificate(each) ?? []));
    const [newest] = copies;
    if (newest?.ca && copies.filter((each) => hasKeyOf(each, [newest])).length === count)
      return pinOf(newest);
    throw new UsageError(
      `${path} contains ${count} certificates: pass a file with only the root CA of discovery's certificate`,
    );
  }
  const certificate = tryParseCertificate(pem);
  if (certificate === undefined) throw new UsageError(`${path} is not a PEM certificate`);
  if (!certificate.ca) throw new UsageError(`${path} is not a CA certificate`);
  return pinOf(certificate);
}

function rootOf(chainPem: string, bundlePem: string, now: Date): X509Certificate | undefined {
  const parse = (text: string) => pemCertificates(text).flatMap((pem) => tryParseCertificate(pem) ?? []);
  return servicePath(parse(chainPem), parse(bundlePem), now.getTime()).slice(1).at(-1);
}
