// Verifies a node CA's chain, and the certificates that a signer returns.

import { createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto';
import {
  bestPath,
  certificatePaths,
  containsAuthority,
  expiryOf,
  hasIssued,
  hasKeyOf,
  isSelfSigned,
  latestFirst,
} from '../../../../shared/tls/certificate-chain.ts';
import { isSameKey } from '../../../../shared/trust/same-key.ts';
import {
  BasicConstraintsExtension,
  X509Certificate as ParsedCertificate,
} from '../../../../shared/trust/x509.ts';
import { canonicalName } from '../../model/certificate-name.ts';
import { allowsUsage, leafProblem, oneLine, pathProblem, usagesOf } from './path-rules.ts';
import {
  clockSkewMs,
  minRemainingMs,
  SignerError,
  type SigningRequest,
  UnsuitableCaError,
} from './signer.ts';

type Certificates = readonly X509Certificate[];

/**
 * Returns the CA's best path to a root: the one that lasts longest among those that clients accept now. If there is no
 * such path, the result has a {@link datesProblem}.
 *
 * @param own the CA's certificates, with any of which the path may start
 * @param trusted the certificates of tls.ca
 * @throws UnsuitableCaError
 */
export function selectChain(
  own: Certificates,
  certificates: Certificates,
  trusted: Certificates,
  now: number,
): Certificates {
  const all = latestFirst([...certificates, ...trusted]);
  const copies = all.filter((each) => each.ca && hasKeyOf(each, own));
  const paths = copies.flatMap((each) => certificatePaths(each, all));
  // Every path counts, because a node can present any of them.
  if (paths.flat().some((each) => hasKeyOf(each, trusted))) {
    throw new UnsuitableCaError(
      "the CA is, or chains to, tls.ca, so the services would trust nodes' certificates; use a separate CA",
    );
  }
  const ownPaths = paths.filter((each) => containsAuthority(each.slice(0, 1), own));
  const path = bestPath(ownPaths, (each) => [
    each.some(isSelfSigned),
    !pathProblem(each),
    !datesProblem(each, now),
    allowsUsage(each, 'serverAuth'),
    expiryOf(each),
    -each.length,
  ]);
  const problem = rootProblem(path.at(-1), all) ?? pathProblem(path);
  if (problem !== undefined) throw new UnsuitableCaError(problem);
  return path;
}

/** @throws UnsuitableCaError if TLS clients would reject a server's certificate under the chain */
export function assertServerAuth(chain: Certificates): void {
  const ca = chain.find((each) => !allowsUsage([each], 'serverAuth'));
  if (ca !== undefined)
    throw new UnsuitableCaError(
      `${oneLine(ca.subject)} has an extended key usage without serverAuth; if nodes need only client certificates, set certificates.require_server_auth to false`,
    );
}

function rootProblem(last: X509Certificate | undefined, all: Certificates): string | undefined {
  const noCa =
    'is not that of a CA that may sign certificates; it needs CA:TRUE and the key usage keyCertSign';
  if (last === undefined) return `the certificate ${noCa}`;
  if (isSelfSigned(last)) return undefined;
  return all.some(({ ca, subject }) => !ca && subject === last.issuer)
    ? `the certificate of ${oneLine(last.issuer)} ${noCa}`
    : `the chain lacks its root; add the certificate of ${oneLine(last.issuer)}`;
}

/** Returns why the chain's dates prevent signing at `now`. */
export function datesProblem(chain: Certificates, now: number): string | undefined {
  for (const { subject, validFrom, validTo } of chain) {
    const [from, to] = [new Date(validFrom), new Date(validTo)];
    if (from.getTime() > now) return `${oneLine(subject)} is not valid before ${from.toISOString()}`;
    if (to.getTime() < now + 2 * minRemainingMs)
      return `${oneLine(subject)} has expired or is about to, at ${to.toISOString()}; renew it`;
  }
  return undefined;
}

/** Returns the roots among the certificates, except those with the key of a `known` one. */
export function otherRootsOf(certificates: Certificates, known: Certificates): Certificates {
  return latestFirst(certificates).filter((each) => each.ca && !hasKeyOf(each, known) && isSelfSigned(each));
}

/**
 * Returns the certificate and its issuers in order, ending with the root.
 *
 * @param publicKey the request's key, if the caller has parsed it already
 * @throws SignerError if the certificate is not what was requested, or its CA is unusable
 */
export function verifyIssued(
  certificates: readonly X509Certificate[],
  request: SigningRequest,
  trusted: readonly X509Certificate[],
  now: number,
  publicKey: KeyObject = createPublicKey(request.publicKeyPem),
): [leaf: X509Certificate, ...issuers: X509Certificate[]] {
  const fail = (why: string) => new SignerError('REJECTED', `the signed certificate ${why}`);
  const [leaf] = certificates;
  if (!leaf || !isSameKey(leaf.publicKey, publicKey)) throw fail("is not for the node's key");
  if (isAuthority(leaf)) throw fail('is that of a CA');
  const names = namesOf(leaf);
  if (names.join() !== request.names.toSorted().join()) {
    throw fail(`is for ${names.join(', ') || 'no name'}, not for ${request.names.join(', ')}`);
  }
  const issuer = certificates.find((each) => hasIssued(each, leaf));
  if (issuer === undefined) throw fail('was not signed by the CA that came with it');
  const issuers = selectChain([issuer], certificates.slice(1), trusted, now);
  const outage = datesProblem(issuers, now);
  if (outage !== undefined) throw new SignerError('UNAVAILABLE', outage);
  // A Vault role can issue certificates for clients only.
  const usages = usagesOf([leaf, ...issuers]);
  if (usages.length === 0)
    throw fail('has an extended key usage that allows neither a TLS server nor a client');
  if (request.usage && usages.join() !== `${request.usage}Auth`)
    throw fail(
      `allows ${usages.join(' and ')}, but usage is ${request.usage}; remove usage, or change server_flag and client_flag in Vault's role`,
    );
  const violation = leafProblem(leaf, issuers);
  if (violation !== undefined) throw fail(`is invalid: ${violation}`);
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
