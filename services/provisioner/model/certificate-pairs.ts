// Finds the granted TLS certificate for each one on a node. Their IDs can differ after a revert or a restore.

import { isDeepStrictEqual } from 'node:util';
import type { CredentialId } from '../../../shared/model/installation.ts';
import { tlsPathsOf } from './certificate-files.ts';
import { type TlsCertificateRequest, tlsIdOf } from './certificate-request.ts';

/** A TLS certificate on a node. */
export interface InstalledCertificate {
  readonly id: CredentialId;
  /** Undefined if the node's agent does not report it. */
  readonly path: string | undefined;
  /** The request with which it was issued. Undefined if its delivery is lost. */
  readonly request?: TlsCertificateRequest;
}

/** Returns true if the grant may be for this certificate. */
type Rule = (certificate: InstalledCertificate, grant: TlsCertificateRequest) => boolean;

/** The fields of a request that identify a certificate whose files have moved. */
const identifyingFields = ['names', 'usage', 'rsa', 'owner', 'group'] as const;

/**
 * Returns the grants by the ID on the node. The rules apply in order, each to the certificates and grants that are
 * still unpaired. A match must be unique on both sides, because a wrong one would give one service the names of another.
 */
export function pairCertificates(
  installed: readonly InstalledCertificate[],
  granted: readonly TlsCertificateRequest[],
): Map<CredentialId, TlsCertificateRequest> {
  const rules: Rule[] = [hasSamePath, hasSameId, hasOnlyMoved];
  const hasOneOfEach = installed.length === 1 && granted.length === 1;
  if (hasOneOfEach) rules.push(hasGainedOrLostName);

  const pairs = new Map<CredentialId, TlsCertificateRequest>();
  for (const rule of rules) {
    const pairedGrants = new Set(pairs.values());
    const unpairedGrants = granted.filter((grant) => !pairedGrants.has(grant));
    const unpairedCertificates = installed.filter(({ id }) => !pairs.has(id));
    for (const grant of unpairedGrants) {
      const certificate = soleMatch(unpairedCertificates, (each) => rule(each, grant));
      if (certificate === undefined) continue;
      const soleGrant = soleMatch(unpairedGrants, (each) => rule(certificate, each));
      if (soleGrant === grant) pairs.set(certificate.id, grant);
    }
  }
  return pairs;
}

function hasSamePath({ path }: InstalledCertificate, grant: TlsCertificateRequest): boolean {
  return path === tlsPathsOf(grant).certificate;
}

function hasSameId({ id }: InstalledCertificate, grant: TlsCertificateRequest): boolean {
  return id === tlsIdOf(grant);
}

function hasOnlyMoved({ request }: InstalledCertificate, grant: TlsCertificateRequest): boolean {
  if (request === undefined) return false;
  return identifyingFields.every((field) => isDeepStrictEqual(request[field], grant[field]));
}

/** A profile's single certificate becomes a named certificate, or stops being one, with an edit such as `bundle`. */
function hasGainedOrLostName(certificate: InstalledCertificate, grant: TlsCertificateRequest): boolean {
  if (certificate.path === undefined) return false;
  const isEitherUnnamed = certificate.id === 'TLS_CERTIFICATE' || grant.paths === undefined;
  const coversUsage = grant.usage === undefined || grant.usage === certificate.request?.usage;
  return isEitherUnnamed && coversUsage;
}

/** Returns the matching item, or undefined if there are none or several. */
function soleMatch<T>(items: readonly T[], isMatch: (item: T) => boolean): T | undefined {
  const matches = items.filter(isMatch);
  return matches.length === 1 ? matches[0] : undefined;
}
