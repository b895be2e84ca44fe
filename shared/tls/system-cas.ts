// Reads the CAs that this machine trusts. Node.js looks only in the paths that were compiled into its OpenSSL, which miss
// the CAs of several distributions.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreErrors } from '../errors.ts';
import { maxFileBytes, readTextFile } from '../files/text-file.ts';

/** The distributions' CA bundles, in the order in which Go's crypto/x509 tries them. */
export const systemCaBundles: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

const systemCaDirectories = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

const anyCertificate = /-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----[^-]+-----END \1-----/g;

/** Red Hat's directory also lists CAs that are not for TLS servers, as TRUSTED CERTIFICATE blocks. Go skips those too. */
const plainCertificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Returns the certificates in the distributions' bundles and directories, and in `SSL_CERT_FILE` and `SSL_CERT_DIR`. Each
 * is a separate PEM string, because OpenSSL ignores the rest of a string after a damaged certificate.
 *
 * Skips a file that is unreadable, too large or not a regular file. Does not throw.
 */
export function readSystemCas({ SSL_CERT_FILE = '', SSL_CERT_DIR = '' }: NodeJS.ProcessEnv): string[] {
  const bundles = [SSL_CERT_FILE, ...systemCaBundles];
  const entries = [...SSL_CERT_DIR.split(':'), ...systemCaDirectories].flatMap(listDirectory);
  const certificates = new Set([
    ...bundles.flatMap((path) => readCertificates(path, anyCertificate)),
    ...entries.flatMap((path) => readCertificates(path, plainCertificate)),
  ]);
  return [...certificates];
}

function listDirectory(directory: string): string[] {
  return ignoreErrors(() => readdirSync(directory).map((name) => join(directory, name))) ?? [];
}

function readCertificates(path: string, block: RegExp): string[] {
  return ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true }).match(block)) ?? [];
}
