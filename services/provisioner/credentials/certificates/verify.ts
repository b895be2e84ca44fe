// Verifies a node CA's chain, and the certificates that a signer returns.

import { createPublicKey, type X509Certificate } from 'node:crypto';
import { buildCertificatePath, isSelfSigned } from '../../../../shared/tls/certificate-chain.js';
import {
  BasicConstraintsExtension,
  X509Certificate as ParsedCertificate,
} from '../../../../shared/trust/x509.js';
import { canonicalName } from '../../model/certificate-name.js';
import { clockSkewMs, minRemainingMs, SignerError, type SigningRequest } from './signer.js';

/** Returns when the first of the certificates expires, in Unix milliseconds. */
export function expiryOf(certificates: readonly X509Certificate[]): number {
  return Math.min(...certificates.map(({ validTo }) => Date.parse(validTo)));
}

/**
 * Returns the CA's certificate and its issuers in order, ending with the root.
 *
 * @param trusted the certificates of tls.ca
 * @throws SignerError UNAVAILABLE if the CA must not sign for nodes
 */
export function verifyAuthority(
  certificates: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  now: number,
): X509Certificate[] {
  const fail = (why: string) => new SignerError('UNAVAILABLE', why);
  const [own] = certificates;
  if (!own?.ca) throw fail('the certificate is not that of a CA that may sign certificates');
  const path = buildCertificatePath(own, [...certificates, ...trusted]);
  // Keys are compared, because a CA can have several certificates.
  if (path.some((each) => trusted.some(({ publicKey }) => publicKey.equals(each.publicKey)))) {
    throw fail(
      "the CA is, or chains to, tls.ca, so the services would trust nodes' certificates; use a separate CA",
    );
  }
  const last = path.at(-1) ?? own;
  if (!isSelfSigned(last))
    throw fail(`the chain lacks its root; add the certificate of ${oneLine(last.issuer)}`);
  for (const { subject, validFrom, validTo } of path) {
    const [from, to] = [new Date(validFrom), new Date(validTo)];
    if (from.getTime() > now + clockSkewMs)
      throw fail(`${oneLine(subject)} is not valid before ${from.toISOString()}`);
    if (to.getTime() < now + 2 * minRemainingMs)
      throw fail(`${oneLine(subject)} has expired or is about to, at ${to.toISOString()}; replace it`);
  }
  return path;
}

/**
 * Returns the certificate and its issuers in order, ending with the root.
 *
 * @throws SignerError if the certificate is not what was requested, or its CA is unusable
 */
export function verifyIssued(
  certificates: readonly X509Certificate[],
  request: SigningRequest,
  trusted: readonly X509Certificate[],
  now: number,
): X509Certificate[] {
  const fail = (why: string) => new SignerError('REJECTED', `the signed certificate ${why}`);
  const [leaf] = certificates;
  if (!leaf?.publicKey.equals(createPublicKey(request.publicKeyPem))) throw fail("is not for the node's key");
  if (isAuthority(leaf)) throw fail('is that of a CA');
  const names = namesOf(leaf);
  if (names.join() !== request.names.toSorted().join()) {
    throw fail(`is for ${names.join(', ') || 'no name'}, not for ${request.names.join(', ')}`);
  }
  const [, issuer] = buildCertificatePath(leaf, certificates);
  if (issuer === undefined) throw fail('was not signed by the CA that came with it');
  const issuers = verifyAuthority([issuer, ...certificates], trusted, now);
  const expiresAt = expiryOf([leaf]);
  if (Date.parse(leaf.validFrom) > now + clockSkewMs) throw fail(`is not valid before ${leaf.validFrom}`);
  if (expiresAt < now + minRemainingMs) throw fail(`expires too soon, at ${leaf.validTo}`);
  if (expiresAt > now + request.lifetimeMs + clockSkewMs)
    throw fail(`expires later than requested, at ${leaf.validTo}`);
  if (expiresAt > expiryOf(issuers)) throw fail('outlives its CA');
  return [leaf, ...issuers];
}

/** The object identifier of basicConstraints, and the whole extension as CAs encode it for other certificates. */
const constraintsId = Buffer.from('551d13', 'hex');
const noAuthority = Buffer.from('0603551d130101ff04023000', 'hex');

/** `ca` of node:crypto is false if the key usage forbids signing, but not every client checks the key usage. */
function isAuthority({ raw }: X509Certificate): boolean {
  // Parsing takes a millisecond, and is needless if no other bytes can be the extension.
  if (raw.includes(noAuthority) && raw.indexOf(constraintsId) === raw.lastIndexOf(constraintsId))
    return false;
  return new ParsedCertificate(raw).getExtension(BasicConstraintsExtension)?.ca === true;
}

/** Returns the alternative names and the common name, sorted. A name of another kind keeps its prefix. */
function namesOf({ subject = '', subjectAltName }: X509Certificate): string[] {
  const alternative = (subjectAltName?.split(', ') ?? []).map(
    (entry) => canonicalName(/^(?:DNS|IP Address):(.*)$/.exec(entry)?.[1] ?? '') ?? entry,
  );
  const common = [...subject.matchAll(/^CN=(.*)$/gm)]
    .filter(([, name = '']) => !alternative.includes(canonicalName(name) ?? ''))
    .map(([entry]) => entry);
  return [...new Set([...alternative, ...common])].sort();
}

function oneLine(name = ''): string {
  return name.replaceAll('\n', ', ');
}
