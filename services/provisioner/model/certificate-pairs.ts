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

type Rule = (own: InstalledCertificate, grant: TlsCertificateRequest) => boolean;

/** In order of precedence. No rule pairs unrelated certificates, which would give one service the names of another. */
const rules: readonly Rule[] = [
  ({ path }, grant) => path === tlsPathsOf(grant).certificate,
  ({ id }, grant) => id === tlsIdOf(grant),
  ({ request }, { names, usage }) =>
    request !== undefined && isDeepStrictEqual(request.names, names) && request.usage === usage,
];

/** Returns the grants by the ID on the node, each at most once. A node's only certificate gets the only grant. */
export function pairCertificates(
  installed: readonly InstalledCertificate[],
  granted: readonly TlsCertificateRequest[],
): Map<CredentialId, TlsCertificateRequest> {
  const areOnlyOnes: Rule = ({ path }) =>
    path !== undefined && installed.length === 1 && granted.length === 1;
  const pairs = new Map<CredentialId, TlsCertificateRequest>();
  const unpaired = new Set(granted);
  for (const rule of [...rules, areOnlyOnes]) {
    for (const own of installed.filter(({ id }) => !pairs.has(id))) {
      const grant = [...unpaired].find((each) => rule(own, each));
      if (grant === undefined) continue;
      unpaired.delete(grant);
      pairs.set(own.id, grant);
    }
  }
  return pairs;
}
