// Reads and validates the existing certificates and keys in a folder.

import { createPrivateKey, type X509Certificate } from 'node:crypto';
import { join, resolve } from 'node:path';
import { errorCode, ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync } from '../../../shared/files/text-file.ts';
import { pemCertificates, tryParseCertificate } from '../../../shared/tls/certificate-chain.ts';
import { readCertificate } from '../../../shared/tls/certificate-facts.ts';
import {
  compileRoles,
  defaultRolePatterns,
  type PersonRole,
  personRoles,
} from '../../../shared/tls/roles.ts';
import type { IssuedCertificate } from '../../../shared/trust/issue-certificate.ts';
import { siteDirectories } from '../file-table.ts';
import { parseHost } from '../hosts.ts';
import { layoutOf, siteFile } from '../layout.ts';
import { newestOf } from './lifetimes.ts';

/** The CA in a folder. All fields are undefined if there is none. */
export interface ExistingAuthority {
  readonly certificatePem: string | undefined;
  /** Set if the CA can issue certificates. */
  readonly issuer: IssuedCertificate | undefined;
  /** Why the CA cannot issue certificates. */
  readonly problem: string | undefined;
}

export type ExistingCertificate =
  | { readonly kind: 'MISSING' }
  | { readonly kind: 'VALID'; readonly certificatePem: string }
  | { readonly kind: 'UNUSABLE'; readonly problem: string };

export interface ExpectedCertificate {
  /** PEM of the CA that must have issued the certificate, if the folder has a CA. */
  readonly authority: string | undefined;
  readonly hosts: readonly string[];
  /** If undefined, any role is accepted. */
  readonly role?: PersonRole | undefined;
  readonly now: Date;
}

/** Validates `ca.pem` and `ca-key.pem`. Throws the system error if a file exists but cannot be read. */
export async function inspectAuthority(directory: string, now: Date): Promise<ExistingAuthority> {
  const paths = pathsOf(directory, 'ca');
  const [bundle, keyPem] = await readPair(directory, 'ca');
  // While the CA is being replaced, the file has two certificates, and the key selects the one that issues.
  const copies = pemCertificates(bundle ?? '')
    .flatMap((pem) => tryParseCertificate(pem) ?? [])
    .filter((each) => matchesKey(each, keyPem ?? ''));
  const certificatePem = newestOf(copies, now)?.toString() ?? bundle;
  if (certificatePem === undefined && keyPem === undefined) {
    return { certificatePem, issuer: undefined, problem: undefined };
  }
  const unusable = (problem: string) => ({ certificatePem, issuer: undefined, problem });
  if (keyPem === undefined) {
    return unusable(
      `${paths.key} is missing, so the CA cannot issue certificates: restore the key from its offline storage or from a backup`,
    );
  }
  if (certificatePem === undefined) {
    return unusable(
      `${paths.key} exists without ${paths.certificate}: restore the certificate from a backup`,
    );
  }
  const certificate = tryParseCertificate(certificatePem);
  if (certificate === undefined || !matchesKey(certificate, keyPem)) {
    return unusable(`${paths.certificate} and ${paths.key} are not a matching CA certificate and key`);
  }
  if (!certificate.ca) return unusable(`${paths.certificate} is not a CA certificate`);
  if (new Date(certificate.validTo) <= now) {
    return unusable(
      `${paths.certificate} expired on ${certificate.validTo}: run "slipway certs renew ${directory}", which renews it with the same key`,
    );
  }
  return { certificatePem, issuer: { certificatePem, keyPem }, problem: undefined };
}

/** Validates a certificate and its key. Throws the system error if a file exists but cannot be read. */
export async function inspectCertificate(
  directory: string,
  name: string,
  expected: ExpectedCertificate,
): Promise<ExistingCertificate> {
  const paths = pathsOf(directory, name);
  const [certificatePem, keyPem] = await readPair(directory, name);
  if (certificatePem === undefined && keyPem === undefined) return { kind: 'MISSING' };
  const unusable = (problem: string): ExistingCertificate => ({
    kind: 'UNUSABLE',
    problem: `${problem}: use --force to renew it`,
  });
  if (certificatePem === undefined || keyPem === undefined) {
    const [present, missing] =
      keyPem === undefined ? [paths.certificate, paths.key] : [paths.key, paths.certificate];
    return unusable(`${present} exists without ${missing}`);
  }
  const certificate = tryParseCertificate(certificatePem);
  if (certificate === undefined || !matchesKey(certificate, keyPem)) {
    return unusable(`${paths.certificate} and ${paths.key} are not a matching certificate and key`);
  }
  if (!isIssuedBy(certificate, expected.authority)) {
    return unusable(`${paths.certificate} was not issued by the CA in ${directory}`);
  }
  if (new Date(certificate.validTo) <= expected.now) {
    return unusable(`${paths.certificate} expired on ${certificate.validTo}`);
  }
  const uncovered = expected.hosts.filter((host) => !coversHost(certificate, host));
  if (uncovered.length > 0) return unusable(`${paths.certificate} does not cover ${uncovered.join(', ')}`);
  if (expected.role !== undefined && personRoleOf(certificate) !== expected.role)
    return unusable(`${paths.certificate} does not have the ${expected.role} role`);
  return { kind: 'VALID', certificatePem };
}

/** Returns the host names and IP addresses in an existing certificate, even an expired one. */
export async function namesOf(directory: string, name: string): Promise<string[]> {
  const certificate = tryParseCertificate((await readIfExists(pathsOf(directory, name).certificate)) ?? '');
  const entries = certificate?.subjectAltName?.split(', ') ?? [];
  return entries.flatMap((entry) => /^(?:DNS|IP Address):(.+)$/.exec(entry)?.[1] ?? []);
}

/** Returns true if an existing certificate, even an expired one, was issued for an admin. */
export async function isAdminCertificate(directory: string, name: string): Promise<boolean> {
  const certificate = tryParseCertificate((await readIfExists(pathsOf(directory, name).certificate)) ?? '');
  return certificate !== undefined && personRoleOf(certificate) === 'admin';
}

/** Returns the subject of an existing certificate, such as `CN=viewer`, even if it has expired. */
export async function subjectOf(directory: string, name: string): Promise<string | undefined> {
  return tryParseCertificate((await readIfExists(pathsOf(directory, name).certificate)) ?? '')?.subject;
}

/** Returns the widest role that the default patterns grant. */
function personRoleOf(certificate: X509Certificate): PersonRole | undefined {
  const names = ignoreErrors(() => readCertificate(certificate.raw).names) ?? [];
  const granted = compileRoles(defaultRolePatterns)(names);
  return personRoles.find((role) => granted.has(role));
}

/** Returns the paths of a certificate and its key. A compose site keeps some of its certs/ in the mounts. */
export function pathsOf(directory: string, name: string): { certificate: string; key: string } {
  const site = resolve(directory, '..');
  const isSplit =
    resolve(directory) === join(site, siteDirectories.certificates) && layoutOf(site) === 'compose';
  const path = (file: string) =>
    isSplit ? siteFile(site, join(siteDirectories.certificates, file)) : join(directory, file);
  return { certificate: path(`${name}.pem`), key: path(`${name}-key.pem`) };
}

async function readPair(directory: string, name: string): Promise<[string | undefined, string | undefined]> {
  const { certificate, key } = pathsOf(directory, name);
  return [await readIfExists(certificate), await readIfExists(key)];
}

/** Throws the system error if the file exists but cannot be read. */
export async function readIfExists(path: string): Promise<string | undefined> {
  try {
    return await readTextFileAsync(path, maxFileBytes.tls);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

export function matchesKey(certificate: X509Certificate | undefined, keyPem: string): boolean {
  try {
    return certificate?.checkPrivateKey(createPrivateKey(keyPem)) === true;
  } catch {
    return false;
  }
}

export function isIssuedBy(certificate: X509Certificate, authorityPem: string | undefined): boolean {
  const authority = authorityPem === undefined ? undefined : tryParseCertificate(authorityPem);
  return (
    authority !== undefined && certificate.checkIssued(authority) && certificate.verify(authority.publicKey)
  );
}

export function coversHost(certificate: X509Certificate, host: string): boolean {
  const parsed = parseHost(host);
  if (parsed === undefined) return false;
  return parsed.kind === 'IP'
    ? certificate.checkIP(parsed.name) !== undefined
    : certificate.checkHost(parsed.name, { wildcards: false }) !== undefined;
}
