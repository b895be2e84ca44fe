// Finds the granted TLS certificate for each one on a node. Their IDs can differ after a revert or a restore.

import { isDeepStrictEqual } from 'node:util';
import type { CredentialId } from '../../../shared/model/installation.js';
import { tlsPathsOf } from './certificate-files.js';
import { type TlsCertificateRequest, tlsIdOf } from './certificate-request.js';

export interface InstalledCertificate {
  readonly id: CredentialId;
  /** Undefined if the node's agent does not report it. */
  readonly path: string | undefined;
  /** Undefined if its delivery is lost. */
  readonly request?: TlsCertificateRequest;
}

type Rule = (certificate: InstalledCertificate, grant: TlsCertificateRequest) => boolean;

const hasSamePath: Rule = ({ path }, grant) => path === tlsPathsOf(grant).certificate;
const hasSameId: Rule = ({ id }, grant) => id === tlsIdOf(grant);
const hasOnlyMoved: Rule = ({ request }, grant) =>
  request !== undefined &&
  (['names', 'usage', 'rsa', 'owner', 'group'] as const).every((key) =>
    isDeepStrictEqual(request[key], grant[key]),
  );

/**
 * Returns the grants by the ID on the node. A match must be unique on both sides, because a wrong one would give one
 * service the names of another.
 */
export function pairCertificates(
  installed: readonly InstalledCertificate[],
  granted: readonly TlsCertificateRequest[],
): Map<CredentialId, TlsCertificateRequest> {
  // A profile's single certificate gains or loses its name with an edit such as `bundle`.
  const isSoleCertificate: Rule = ({ id, path, request }, { paths, usage }) =>
    installed.length === 1 &&
    granted.length === 1 &&
    path !== undefined &&
    (id === 'TLS_CERTIFICATE' || paths === undefined) &&
    (usage === undefined || usage === request?.usage);
  const pairs = new Map<CredentialId, TlsCertificateRequest>();
  for (const rule of [hasSamePath, hasSameId, hasOnlyMoved, isSoleCertificate]) {
    const certificates = installed.filter(({ id }) => !pairs.has(id));
    const grants = granted.filter((each) => ![...pairs.values()].includes(each));
    for (const grant of grants) {
      const [certificate, another] = certificates.filter((each) => rule(each, grant));
      if (certificate && !another && grants.filter((each) => rule(certificate, each)).length === 1)
        pairs.set(certificate.id, grant);
    }
  }
  return pairs;
}
