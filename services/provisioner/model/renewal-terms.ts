// Combines the names and claims that the site grants a node with the paths that the node's own configuration expects.

import { posix } from 'node:path';
import type { CredentialKind } from '../../../shared/model/installation.js';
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
  const { tls, ssh } = installed.issueCertificate ?? {};
  const issueCertificate = installed.issueCertificate && {
    ...(tls && {
      tls: { ...tls, ...granted?.tls, directory: tls.directory, owner: tls.owner, group: tls.group },
    }),
    ...(ssh && { ssh: { ...ssh, ...granted?.ssh, directory: ssh.directory } }),
  };
  return { ...installed, serverClaims, issueCertificate };
}

function atReportedPaths(
  { credentials }: DeliveryMatch,
  { credentials: granted, digests }: Delivery,
): CredentialTerms {
  const placeOf = (kind: CredentialKind) => {
    const { path, terms } = credentials.find((each) => each.kind === kind) ?? {};
    if (!path || (terms !== undefined && terms === termsOf(digests, kind))) return undefined;
    // Without an owner, the agent keeps that of the installed files.
    return { directory: posix.dirname(path), owner: '', group: '' };
  };
  const { tls, ssh } = granted.issueCertificate ?? {};
  const issueCertificate = granted.issueCertificate && {
    ...(tls && { tls: { ...tls, ...placeOf('TLS_CERTIFICATE') } }),
    ...(ssh && { ssh: { ...ssh, ...placeOf('SSH_HOST_CERTIFICATE') } }),
  };
  return { ...granted, issueCertificate, ssldir: placeOf('HELPER_CERTIFICATE')?.directory ?? granted.ssldir };
}
