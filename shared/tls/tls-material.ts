// Validates a service's TLS files together: the certificate must be currently valid, match the key and chain
// to a configured CA.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { Problem } from '../config-error.ts';
import { ConfigError } from '../config-error.ts';
import { isError, messageOf } from '../errors.ts';
import {
  containsAuthority,
  hasKeyOf,
  isSelfSigned,
  pemCertificates,
  servicePath,
} from './certificate-chain.ts';
import { readCertificate, type Usage } from './certificate-facts.ts';
import { minVersion } from './handshake.ts';

/** The validated contents of the TLS files. */
export interface TlsMaterial {
  /** The certificate and its intermediates, without the root. */
  readonly certificatePem: string;
  /**
   * The same chain, including the root, followed by the other certificates of those CAs. A token may pin either
   * certificate of a CA that was renewed with the same key.
   */
  readonly chainToRootPem: string;
  readonly keyPem: string;
  readonly caPem: string;
  /** The certificate's validity period, in Unix milliseconds. */
  readonly validFrom: number;
  readonly expiresAt: number;
}

/** A file's text, and its path for messages. */
export interface TlsText {
  readonly path: string;
  readonly text: string;
}

export type TlsTexts = Readonly<Record<'cert' | 'key' | 'ca', TlsText>>;

/**
 * Validates the contents of a service's TLS files.
 *
 * @param now Unix milliseconds
 * @param usages extended key usages that the certificate must include, if it has that extension
 * @throws ConfigError with a problem for each unusable file
 */
export function checkTlsTexts(texts: TlsTexts, now: number, usages: readonly Usage[]): TlsMaterial {
  const problems: Problem[] = [];
  const attempt = <T>(setting: keyof TlsTexts, read: (text: TlsText) => T): T | undefined => {
    try {
      return read(texts[setting]);
    } catch (error) {
      problems.push(problemOf(setting, texts[setting].path, error));
      return undefined;
    }
  };
  const certificates = attempt('cert', ({ text }) => readCertificates(text));
  const key = attempt('key', ({ text }) => readKey(text));
  const authorities = attempt('ca', ({ text }) => readAuthorities(text));
  const [leaf] = certificates ?? [];
  if (leaf !== undefined && certificates !== undefined) {
    attempt('cert', () => checkLeaf(leaf, now, usages));
    if (key !== undefined) attempt('key', () => checkKeyMatches(leaf, key));
    const chain = authorities && attempt('cert', () => chainOf(certificates, authorities, now));
    if (problems.length === 0 && chain !== undefined) {
      const material = materialOf(leaf, chain, [...certificates, ...(authorities ?? [])], texts, now);
      attempt('cert', () => checkOpenSsl(material));
      if (problems.length === 0) return material;
    }
  }
  throw new ConfigError('the TLS files', problems);
}

export function problemOf(setting: keyof TlsTexts, path: string, error: unknown): Problem {
  const reason = messageOf(error);
  return { path: `tls.${setting}`, message: `${path}: ${reason}` };
}

function readCertificates(text: string): X509Certificate[] {
  const blocks = pemCertificates(text);
  const headerCount = text.split(/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/).length - 1;
  if (headerCount === 0) throw new Error(`contains no PEM certificate${contentHint(text)}`);
  if (blocks.length !== headerCount) throw new Error('contains a truncated certificate');
  return blocks.map((block, index) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      throw new Error(`certificate ${index + 1} cannot be parsed: ${reasonOf(error)}`);
    }
  });
}

function contentHint(text: string): string {
  if (text.trim() === '') return ': it is empty';
  if (/PRIVATE KEY-----/.test(text)) return ': it is a private key';
  if (/-----BEGIN /.test(text)) return '';
  return '; if it is DER, convert it: openssl x509 -inform der -in FILE -out FILE.pem';
}

function readKey(text: string): KeyObject {
  if (/-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: *4,ENCRYPTED/.test(text)) {
    throw new Error(
      'is encrypted, which is not supported: decrypt it into a file that only this user can read ' +
        '(openssl pkey -in FILE -out PLAIN)',
    );
  }
  if (!/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(text)) {
    throw new Error(`contains no PEM private key${text.trim() === '' ? ': it is empty' : ''}`);
  }
  try {
    return createPrivateKey(text);
  } catch (error) {
    throw new Error(`contains a private key that cannot be parsed: ${reasonOf(error)}`);
  }
}

function readAuthorities(text: string): X509Certificate[] {
  const authorities = readCertificates(text);
  for (const { ca, subject } of authorities) {
    if (!ca) throw new Error(`contains ${nameOf(subject)}, which is not a CA certificate`);
  }
  return authorities;
}

function checkLeaf(leaf: X509Certificate, now: number, usages: readonly Usage[]): void {
  const facts = readCertificate(leaf);
  checkDates(leaf, now, 'the certificate');
  if (facts.usages.size === 0) return;
  for (const usage of usages) {
    if (!facts.usages.has(usage)) throw new Error(`the certificate lacks the extended key usage ${usage}`);
  }
}

function checkDates(certificate: X509Certificate, now: number, description: string): void {
  const reason = validityProblem(certificate, now);
  if (reason !== undefined) throw new Error(`${description} ${reason}`);
}

/** Returns undefined if the certificate is valid at `now`. */
function validityProblem(certificate: X509Certificate, now: number): string | undefined {
  const { notBefore, notAfter } = readCertificate(certificate);
  const advice = certificate.issuer?.startsWith('CN=Slipway ')
    ? `; on the site's host, run "slipway certs renew", or "slipway operator add" for a colleague`
    : '';
  if (now > notAfter) return `expired at ${new Date(notAfter).toISOString()}${advice}`;
  if (now < notBefore) return `is not valid before ${new Date(notBefore).toISOString()}`;
  return undefined;
}

function checkKeyMatches(leaf: X509Certificate, key: KeyObject): void {
  if (!leaf.checkPrivateKey(key)) throw new Error('does not match the certificate in tls.cert');
}

/** Returns the certificate and its issuers, ending with the root if the files contain it. */
function chainOf(
  certificates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  now: number,
): readonly X509Certificate[] {
  const chain = servicePath(certificates, authorities, now);
  for (const issuer of chain.slice(1)) {
    checkDates(issuer, now, `the issuer certificate ${nameOf(issuer.subject)}`);
  }
  if (containsAuthority(chain, authorities)) return chain;
  throw new Error(
    `the certificate does not chain to a CA in tls.ca: ` +
      `its issuer ${nameOf(chain.at(-1)?.issuer ?? '')} is missing`,
  );
}

function materialOf(
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
  available: readonly X509Certificate[],
  texts: TlsTexts,
  now: number,
): TlsMaterial {
  const renewals = available.filter((each) => each.ca && hasKeyOf(each, chain));
  const { notBefore, notAfter } = readCertificate(leaf);
  // Peers switch to these copies when the current ones expire, without a reload here.
  const future = renewals.filter(({ validFrom }) => Date.parse(validFrom) > now);
  const sent = [...chain, ...future].filter(
    (certificate, index) => index === 0 || !isSelfSigned(certificate),
  );
  return {
    certificatePem: sent.join(''),
    chainToRootPem: [...new Set([...chain, ...renewals].map(String))].join(''),
    keyPem: texts.key.text,
    caPem: texts.ca.text,
    validFrom: notBefore,
    expiresAt: notAfter,
  };
}

/** Catches problems that only OpenSSL detects, such as a key that is too small. */
function checkOpenSsl({ certificatePem, keyPem, caPem }: TlsMaterial): void {
  try {
    createSecureContext({ minVersion, cert: certificatePem, key: keyPem, ca: caPem });
  } catch (error) {
    throw new Error(`cannot be used for TLS: ${reasonOf(error)}`);
  }
}

/** Formats a subject on one line. */
function nameOf(subject: string): string {
  return subject === '' ? 'a certificate without a subject' : subject.replaceAll('\n', ', ');
}

function reasonOf(error: unknown): string {
  if (!isError(error)) return String(error);
  return 'reason' in error && typeof error.reason === 'string' ? error.reason : error.message;
}
