// Combines the names and claims that the site grants a node with the paths that the node's own configuration expects.

import { posix } from 'node:path';
import type { CredentialId } from '../../../shared/model/installation.js';
import { credentialId } from '../../../shared/model/installation.js';
import { certificateRequest, tlsIdOf, tlsRequestsOf } from './certificate-request.js';
import { type CredentialTerms, type Delivery, hasKnownFiles, termsOf } from './delivery.js';
import type { DeliveryMatch } from './delivery-match.js';
import type { RenewalFailure } from './node-record.js';

/**
 * Returns the terms of the node's credentials. Those of a credential that is no longer granted stay as they were
 * installed, and the caller must not renew it.
 */
export function renewalTerms(
  match: DeliveryMatch,
  grant: Delivery,
  lastFailure: RenewalFailure | undefined,
): CredentialTerms {
  const { installed, lastKnown } = match;
  if (installed !== undefined && hasKnownFiles(installed))
    return withGrant(installed.credentials, grant.credentials);
  // An older agent rejects other paths and claims than it has, but reports neither. Every other retry assumes that
  // the store has lost only renewals.
  if (lastKnown !== undefined && lastFailure?.reason === 'RPC_FAILED' && lastFailure.attempts % 2 === 0)
    return {
      ...withGrant(lastKnown.credentials, grant.credentials),
      serverClaims: lastKnown.credentials.serverClaims,
    };
  return atReportedPaths(match, grant);
}

function withGrant(
  installed: CredentialTerms,
  { serverClaims, issueCertificate: granted }: CredentialTerms,
): CredentialTerms {
  const ssh = installed.issueCertificate?.ssh;
  const issueCertificate = certificateRequest(
    tlsRequestsOf(installed.issueCertificate).map((tls) => {
      const { directory, paths, owner, group } = tls;
      const grant = tlsRequestsOf(granted).find((each) => tlsIdOf(each) === tlsIdOf(tls));
      return { ...(grant ?? tls), directory, paths, owner, group };
    }),
    ssh && { ...(granted?.ssh ?? ssh), directory: ssh.directory },
  );
  return { ...installed, serverClaims, issueCertificate };
}

function atReportedPaths(
  { credentials }: DeliveryMatch,
  { credentials: granted, digests }: Delivery,
): CredentialTerms {
  const placeOf = (id: CredentialId) => {
    const { path, terms } = credentials.find((each) => credentialId(each) === id) ?? {};
    if (!path || (terms !== undefined && terms === termsOf(digests, id))) return undefined;
    // Without an owner, the agent keeps that of the installed files.
    return { directory: posix.dirname(path), owner: '', group: '' };
  };
  const ssh = granted.issueCertificate?.ssh;
  const issueCertificate = certificateRequest(
    tlsRequestsOf(granted.issueCertificate).map((tls) => ({ ...tls, ...placeOf(tlsIdOf(tls)) })),
    ssh && { ...ssh, ...placeOf('SSH_HOST_CERTIFICATE') },
  );
  return { ...granted, issueCertificate, ssldir: placeOf('HELPER_CERTIFICATE')?.directory ?? granted.ssldir };
}
