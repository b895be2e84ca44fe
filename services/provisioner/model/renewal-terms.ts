// Combines the names and claims that the site grants a node with the paths that the node's own configuration expects.

import { posix } from 'node:path';
import {
  type Credential,
  type CredentialId,
  credentialId,
  kindOf,
} from '../../../shared/model/installation.ts';
import { tlsPathsOf } from './certificate-files.ts';
import { pairCertificates } from './certificate-pairs.ts';
import {
  type CertificatePaths,
  certificateRequest,
  type TlsCertificateRequest,
  tlsIdOf,
  tlsRequestsOf,
} from './certificate-request.ts';
import { type CredentialTerms, credentialIdsOf, type Delivery, hasKnownFiles, termsOf } from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';

export interface RenewalTerms {
  readonly terms: CredentialTerms;
  /** The credentials that may be renewed, by the IDs that they have on the node. */
  readonly grantedIds: readonly CredentialId[];
}

/** Returns the terms of the node's credentials. Those of a credential that is no longer granted stay as they were installed. */
export function renewalTerms(match: DeliveryMatch, grant: Delivery): RenewalTerms {
  const { installed } = match;
  if (installed !== undefined && hasKnownFiles(installed))
    return withGrant(installed.credentials, grant.credentials);
  return atReportedPaths(match, grant);
}

function withGrant(installed: CredentialTerms, granted: CredentialTerms): RenewalTerms {
  const own = tlsRequestsOf(installed.issueCertificate);
  const grants = pairCertificates(
    own.map((tls) => ({ id: tlsIdOf(tls), path: tlsPathsOf(tls).certificate, request: tls })),
    tlsRequestsOf(granted.issueCertificate),
  );
  const ssh = installed.issueCertificate?.ssh;
  const issueCertificate = certificateRequest(
    own.map((tls) => withLocation(grants.get(tlsIdOf(tls)) ?? tls, tls)),
    ssh && { ...(granted.issueCertificate?.ssh ?? ssh), directory: ssh.directory },
  );
  return {
    terms: { ...installed, serverClaims: granted.serverClaims, issueCertificate },
    grantedIds: grantedIds(granted, grants),
  };
}

function atReportedPaths(
  { credentials }: DeliveryMatch,
  { credentials: granted, digests }: Delivery,
): RenewalTerms {
  const placeOf = (id: CredentialId) => {
    const { path, terms } = credentials.find((each) => credentialId(each) === id) ?? {};
    if (!path || (terms !== undefined && terms === termsOf(digests, id))) return undefined;
    // Without an owner, the agent keeps that of the installed files.
    return { directory: posix.dirname(path), owner: '', group: '' };
  };
  const own = credentials.filter(({ kind }) => kind === 'TLS_CERTIFICATE');
  const grants = pairCertificates(
    own.map((each) => ({ id: credentialId(each), path: each.name ?? each.path })),
    tlsRequestsOf(granted.issueCertificate),
  );
  const tls = own.flatMap((each) => {
    const [grant, place] = [grants.get(credentialId(each)), placeOf(credentialId(each))];
    return grant && place
      ? withLocation(grant, { ...place, paths: reportedPaths(each, grant) })
      : (grant ?? []);
  });
  const ssh = granted.issueCertificate?.ssh;
  const issueCertificate = certificateRequest(tls, ssh && { ...ssh, ...placeOf('SSH_HOST_CERTIFICATE') });
  const ssldir = placeOf('HELPER_CERTIFICATE')?.directory ?? granted.ssldir;
  return { terms: { ...granted, issueCertificate, ssldir }, grantedIds: grantedIds(granted, grants) };
}

function grantedIds(granted: CredentialTerms, tls: ReadonlyMap<CredentialId, unknown>): CredentialId[] {
  return [...credentialIdsOf(granted).filter((id) => kindOf(id) !== 'TLS_CERTIFICATE'), ...tls.keys()];
}

/** Returns the grant with the node's paths and owner. Drops `rsa` for a certificate without a name, which cannot use it. */
function withLocation(
  grant: TlsCertificateRequest,
  { directory, paths, owner, group }: Pick<TlsCertificateRequest, 'directory' | 'paths' | 'owner' | 'group'>,
): TlsCertificateRequest {
  return { ...grant, directory, paths, owner, group, rsa: paths && grant.rsa };
}

/** Uses the grant's files if the agent reports only the certificate's name. */
function reportedPaths(
  { name, path, keyPath, caPath = '' }: Credential,
  grant: TlsCertificateRequest,
): CertificatePaths | undefined {
  if (!name) return undefined;
  if (keyPath === undefined) return { ...tlsPathsOf(grant), certificate: name };
  return { certificate: name, key: keyPath === path ? name : keyPath, ca: caPath };
}
