// Applies the rules of TLS clients to a CA's path. Node.js runs OpenSSL's path validation only in a handshake, which
// needs the node's private key, so the tests compare these rules with `openssl verify`.

import type { KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { LRUCache } from 'lru-cache';
import { messageOf } from '../../../../shared/errors.ts';
import { supportedKeys } from '../../../../shared/trust/issue-certificate.ts';
import * as x509 from '../../../../shared/trust/x509.ts';
import { readDer } from '../csr/der.ts';
import {
  type GeneralName,
  type NameConstraints,
  parseGeneralName,
  parseNameConstraints,
  violatedConstraint,
} from './name-constraints.ts';

type Path = readonly X509Certificate[];

interface Facts {
  /** Why clients reject the certificate at any position in a path. */
  readonly defect: string | undefined;
  readonly names: readonly GeneralName[];
  readonly hasWeakDigest?: boolean;
  readonly pathLength?: number | undefined;
  readonly constraints?: NameConstraints | undefined;
}

/** Key usages, alternative names, basic and name constraints, CRL distribution points and policies. */
const knownExtensions = [15, 37, 17, 19, 30, 31, 32, 33, 36, 54].map((arc) => `2.5.29.${arc}`);

/** Parsing a CA takes longer than signing with it. */
const cache = new LRUCache<string, Facts, X509Certificate>({
  max: 256,
  memoMethod: (_key, _stale, { context }) => readFacts(context),
});
const factsOf = (ca: X509Certificate) => cache.memo(ca.fingerprint256, { context: ca });

/** Returns why clients reject every certificate under a path that ends with its root. Dates are ignored. */
export function pathProblem(path: Path): string | undefined {
  for (const [index, ca] of path.entries()) {
    const { defect, hasWeakDigest, pathLength = index, names } = factsOf(ca);
    const [subject, issuers] = [oneLine(ca.subject), path.slice(index + 1)];
    if (defect !== undefined) return `${subject} ${defect}`;
    if (usagesOf(path.slice(index)).length === 0 && usagesOf(issuers).length > 0)
      return `${subject} has an extended key usage that leaves neither serverAuth nor clientAuth`;
    if (hasWeakDigest && issuers.length > 0)
      return `${subject} is signed with a weak or unsupported digest; sign it again with SHA-256`;
    if (pathLength < index)
      return `${subject} has a path length limit of ${pathLength}, but the chain needs ${index}`;
    const violation = ca.subject === ca.issuer ? undefined : findViolation(names, issuers);
    if (violation !== undefined) return `the CA ${subject} is invalid: ${violation}`;
  }
  return undefined;
}

/** Returns why the path's name constraints forbid a DNS name or an IP address. */
export function nameProblem(value: string, path: Path): string | undefined {
  return findViolation([{ kind: isIP(value) === 0 ? 'DNS' : 'IP', value }], path);
}

/** Returns why the path's name constraints forbid a signed certificate's subject or alternative names. */
export function leafProblem(leaf: X509Certificate, path: Path): string | undefined {
  if (!path.some((ca) => factsOf(ca).constraints)) return undefined;
  const { names, defect } = readFacts(leaf);
  // Without a DNS name, clients take the common name for one.
  const value = names.some(({ kind }) => kind === 'DNS')
    ? undefined
    : /^CN=(.+\..+)$/m.exec(leaf.subject)?.[1];
  return defect ? `it ${defect}` : findViolation(value ? [...names, { kind: 'DNS', value }] : names, path);
}

/** Returns true if the path permits only certain subjects. An empty subject is always permitted. */
export function restrictsSubjects(path: Path): boolean {
  return path.some((ca) => factsOf(ca).constraints?.permitted.some(({ kind }) => kind === 'dirName'));
}

/** Returns true if each certificate has the extended key usage, or lacks that extension. */
export function allowsUsage(path: Path, usage: 'serverAuth' | 'clientAuth'): boolean {
  // Despite its name, `keyUsage` has the extended key usages.
  return path.every(({ keyUsage }) => keyUsage?.includes(x509.ExtendedKeyUsage[usage]) ?? true);
}

/** Returns the TLS usages that the whole path allows. */
export function usagesOf(path: Path): ('serverAuth' | 'clientAuth')[] {
  return (['serverAuth', 'clientAuth'] as const).filter((usage) => allowsUsage(path, usage));
}

/** Formats a subject or an issuer for messages. */
export function oneLine(name = ''): string {
  return name.replaceAll('\n', ', ');
}

function findViolation(names: readonly GeneralName[], path: Path): string | undefined {
  for (const ca of path) {
    const { constraints } = factsOf(ca);
    for (const name of names) {
      const violated = constraints && violatedConstraint(name, constraints);
      if (violated)
        return `the name constraints of ${oneLine(ca.subject)} forbid ${name.value} (${violated})`;
    }
  }
  return undefined;
}

function readFacts(certificate: X509Certificate): Facts {
  try {
    const parsed = new x509.X509Certificate(certificate.raw);
    const [alternative, constraints] = ['2.5.29.17', '2.5.29.30']
      .map((id) => parsed.getExtension(id)?.value)
      .map((value) => value && readDer(Buffer.from(value)));
    const { name, hash } = parsed.signatureAlgorithm as { name?: string; hash?: { name: string } };
    return {
      defect: defectOf(certificate, parsed),
      names: [
        ...(parsed.subject ? [{ kind: 'dirName' as const, value: parsed.subject }] : []),
        ...parsed.subjectName.getField('E').map((value) => ({ kind: 'email' as const, value })),
        ...(alternative?.children.flatMap(parseGeneralName) ?? []),
      ],
      hasWeakDigest: !['SHA-256', 'SHA-384', 'SHA-512', 'Ed25519'].includes(hash?.name ?? name ?? ''),
      pathLength: parsed.getExtension(x509.BasicConstraintsExtension)?.pathLength,
      constraints: constraints && parseNameConstraints(constraints),
    };
  } catch (error) {
    return { defect: `cannot be parsed: ${messageOf(error)}`, names: [] };
  }
}

function defectOf(certificate: X509Certificate, { extensions }: x509.X509Certificate): string | undefined {
  if (!isSupported(certificate.publicKey))
    return `has a weak or unsupported key; it must be ${supportedKeys}`;
  const unknown = extensions.find(({ critical, type }) => critical && !knownExtensions.includes(type));
  return unknown && `has the critical extension ${unknown.type}, which clients do not support`;
}

function isSupported({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): boolean {
  if (type?.startsWith('rsa')) return (details?.modulusLength ?? 0) >= 2048;
  return ['prime256v1', 'secp384r1', 'secp521r1', 'ed25519'].includes(details?.namedCurve ?? type ?? '');
}
