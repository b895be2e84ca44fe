// Reads the hashes of the CA certificate that a provisioning token pins.

import { X509Certificate } from 'node:crypto';
import { pinOf } from '../../shared/trust/ca-pin.js';
import { UsageError } from '../command-error.js';
import { readText } from '../files/read.js';
import type { Terminal } from '../terminal.js';

/**
 * @returns the hex SHA-256 of the certificate and of its public key
 * @throws UsageError unless the file contains exactly one CA certificate
 */
export async function readAuthorityPin(path: string, terminal: Terminal): Promise<ReturnType<typeof pinOf>> {
  const pem = await readText(path, 'the CA certificate', terminal);
  const count = pem.split('-----BEGIN CERTIFICATE-----').length - 1;
  if (count > 1) {
    throw new UsageError(
      `${path} contains ${count} certificates: pass a file with only the root CA of discovery's certificate`,
    );
  }
  const certificate = parse(pem);
  if (certificate === undefined) throw new UsageError(`${path} is not a PEM certificate`);
  if (!certificate.ca) throw new UsageError(`${path} is not a CA certificate`);
  return pinOf(certificate);
}

function parse(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}
