// Builds and selects issuer chains. Only OpenSSL's verification grants access.

import { hash, X509Certificate } from 'node:crypto';
import { ignoreErrors } from '../errors.ts';
import { isSameKey } from '../trust/same-key.ts';

type Path = readonly X509Certificate[];

/** CAs that cross-sign each other can form exponentially many paths. */
const maxPaths = 256;

/**
 * Builds every chain by matching names, key identifiers and signatures, in the order of the candidates.
 *
 * @returns at least one path: the certificate followed by its issuers, up to a self-signed one or the last one among
 *   the candidates
 */
export function certificatePaths(certificate: X509Certificate, candidates: Path): X509Certificate[][] {
  const paths: X509Certificate[][] = [];
  const issuersOf = new Map<X509Certificate, Path>();
  const extend = (below: Path, last: X509Certificate) => {
    const path = [...below, last];
    const issuers = issuersOf.getOrInsertComputed(last, () =>
      isSelfSigned(last) ? [] : candidates.filter((each) => hasIssued(each, last)),
    );
    const unvisited = issuers.filter((issuer) => !path.some((each) => isCopy(each, issuer)));
    if (unvisited.length === 0) paths.push(path);
    for (const issuer of unvisited) if (paths.length < maxPaths) extend(path, issuer);
  };
  extend([], certificate);
  return paths;
}

/** Returns the path that takes the first matching candidate at each step. */
export function buildCertificatePath(certificate: X509Certificate, candidates: Path): X509Certificate[] {
  return certificatePaths(certificate, candidates)[0] ?? [certificate];
}

/** Removes duplicates and sorts by expiry, latest first, so that the order in a file decides nothing. */
export function latestFirst(certificates: Path): X509Certificate[] {
  return [...new Map(certificates.map((each) => [each.fingerprint256, each])).values()].sort(
    (a, b) => expiryOf([b]) - expiryOf([a]) || (a.fingerprint256 < b.fingerprint256 ? -1 : 1),
  );
}

/** Returns the path with the highest scores, which are compared in order. A tie goes to the earlier path. */
export function bestPath(paths: readonly Path[], scores: (path: Path) => (number | boolean)[]): Path {
  const compare = (a: Path, b: Path) => {
    const others = scores(a);
    return (
      scores(b)
        .map((score, index) => Number(score) - Number(others[index]))
        .find(Boolean) ?? 0
    );
  };
  return paths.toSorted(compare)[0] ?? [];
}

/** Returns the best path from the first certificate of tls.cert to tls.ca. It can be incomplete or expired. */
export function servicePath([leaf, ...given]: Path, authorities: Path, now: number): Path {
  return bestPath(leaf ? certificatePaths(leaf, latestFirst([...given, ...authorities])) : [], (path) => [
    containsAuthority(path, authorities),
    path.slice(1).every((each) => Date.parse(each.validFrom) <= now && now <= expiryOf([each])),
    path.some(isSelfSigned),
    // A cross-signed root in tls.cert is there for peers that trust only its issuer.
    path.filter(
      (each) => !isSelfSigned(each) && given.some((other) => isCopy(each, other) && !isSelfSigned(other)),
    ).length,
    expiryOf(path.slice(1)),
  ]);
}

/** Returns when the first of the certificates expires, in Unix milliseconds. */
export function expiryOf(certificates: Path): number {
  return Math.min(...certificates.map(({ validTo }) => Date.parse(validTo)));
}

/** Returns whether both have the same subject and key, as a renewed or cross-signed CA does. */
function isCopy(one: X509Certificate, other: X509Certificate): boolean {
  return one.subject === other.subject && hasKeyOf(one, [other]);
}

/** Returns whether one of the others has the certificate's key. An unreadable key matches none. */
export function hasKeyOf(certificate: X509Certificate, others: Path): boolean {
  return others.some((each) => ignoreErrors(() => isSameKey(each.publicKey, certificate.publicKey)));
}

/** Returns whether the path contains one of the authorities. */
export function containsAuthority(
  path: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  return path.some((each) => authorities.some(({ raw }) => raw.equals(each.raw)));
}

export function isSelfSigned(certificate: X509Certificate): boolean {
  return certificate.checkIssued(certificate);
}

/** Checks the names, key identifiers and signature, but not the dates. */
export function hasIssued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return issuer.ca && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

const pemCertificate =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]*-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g;

/** Returns each PEM certificate in the text as a separate string. */
export function pemCertificates(text: string): string[] {
  return text.match(pemCertificate) ?? [];
}

/** Returns every certificate in a PEM text. @throws Error if one is malformed */
export function parseCertificates(text: string): X509Certificate[] {
  return pemCertificates(text).map((pem) => new X509Certificate(pem));
}

/** Returns the first certificate in PEM or DER, or undefined if it cannot be parsed. */
export function tryParseCertificate(encoded: string | Buffer): X509Certificate | undefined {
  return ignoreErrors(() => new X509Certificate(encoded));
}

/** Identifies a list of CA certificates in PEM, as `Credential.authority` in installation.proto specifies. */
export function authorityDigest(certificates: readonly string[]): string {
  return hash('sha256', certificates.join('').replaceAll(/\s/g, '')).slice(0, 16);
}
