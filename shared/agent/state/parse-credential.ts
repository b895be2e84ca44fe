// Reads the dates and the issuer of an installed credential, and matches it with its key. Verifies no signature.

import { X509Certificate } from 'node:crypto';
import { decodeJwt } from 'jose';
import { ignoreErrors } from '../../errors.ts';
import type { Credential, CredentialKind } from '../../model/installation.ts';
import { authorityDigest, pemCertificates } from '../../tls/certificate-chain.ts';
import { formatSshKey, parseSshCertificate } from '../../trust/ssh.ts';
import { matchesPrivateKey, publicKeyOfSeed, publicKeyOfToken } from './keys.ts';

export interface ParsedCredential
  extends Pick<Credential, 'notBefore' | 'expiresAt' | 'issuer' | 'authority'> {
  readonly matchesKey: boolean;
}

type Parser = (text: string, key: string, ca: string) => ParsedCredential;

const parseCertificate: Parser = (text, key) => {
  const certificate = new X509Certificate(text);
  return {
    notBefore: Date.parse(certificate.validFrom),
    expiresAt: Date.parse(certificate.validTo),
    issuer: (certificate.issuer ?? '').replaceAll('\n', ', '),
    matchesKey: matchesPrivateKey(certificate, key),
  };
};

const parsers: Readonly<Record<CredentialKind, Parser>> = {
  SERVER_TOKEN: (text, seed) => {
    const { iat, nbf = iat, exp, iss } = decodeJwt(text.trim());
    const toMs = (seconds: unknown) => (typeof seconds === 'number' ? seconds * 1_000 : undefined);
    const matchesKey = publicKeyOfToken(text) === publicKeyOfSeed(seed.trim());
    return { notBefore: toMs(nbf), expiresAt: toMs(exp), issuer: String(iss ?? ''), matchesKey };
  },
  TLS_CERTIFICATE: (text, key, ca) => ({
    ...parseCertificate(text, key, ca),
    authority: authorityDigest(pemCertificates(text + ca).slice(1)),
  }),
  SSH_HOST_CERTIFICATE: (text, hostKey) => {
    const { key, notBefore, expiresAt, issuer } = parseSshCertificate(text);
    return { notBefore, expiresAt, issuer, authority: issuer, matchesKey: formatSshKey(key) === hostKey };
  },
  HELPER_CERTIFICATE: parseCertificate,
};

/** Returns undefined if the text is not a credential of this kind. */
export function parseCredential(
  kind: CredentialKind,
  text: string,
  key = '',
  ca = '',
): ParsedCredential | undefined {
  return ignoreErrors(() => parsers[kind](text, key, ca));
}
