// Combines the certificates in a site's files with those that the provisioner lists.

import { messageOf } from '../../../shared/errors.ts';
import type { ListOperatorsResponse } from '../../../shared/gen/slipway/provisioner/v1/operators.ts';
import { holderName } from '../../../shared/grpc/server/peer-name.ts';
import { buildCertificatePath, containsAuthority } from '../../../shared/tls/certificate-chain.ts';
import type { OperatorConnection } from '../../connection/first-connection.ts';
import { certificatesIn, type Holder, type OperatorSite } from '../../site/operators.ts';

export interface KnownCertificate {
  readonly name: string;
  /** The name in events, tokens and rollouts. It differs from `name` only in how it escapes special characters. */
  readonly callerName: string;
  readonly role: string;
  readonly keyHash: string;
  readonly expiresAt: Date;
  /** `valid`, `expired`, `revoked` or `ca-dropped`. */
  readonly state: string;
  readonly lastUsedAt?: Date | undefined;
}

/** The provisioner's list, which is empty if the call has failed. */
export interface Listing extends ListOperatorsResponse {
  readonly error?: unknown;
}

/** Never rejects. */
export function fetchListing({ client, call }: OperatorConnection): Promise<Listing> {
  return call(client.listOperators, {}).catch((error: unknown) => ({ certificates: [], gaps: [], error }));
}

/** Returns each reason why the listing may lack certificates. */
export function gapsOf({ gaps, error }: Listing): string[] {
  return error === undefined ? gaps : [messageOf(error)];
}

/** Describes a certificate from a file. The state ignores revocations. */
export function fromFile(holder: Holder, site: OperatorSite | undefined, now: Date): KnownCertificate {
  const { name, role, keyHash, certificate } = holder;
  const expiresAt = new Date(certificate.validTo);
  const state = expiresAt < now ? 'expired' : site && !isTrusted(holder, site) ? 'ca-dropped' : 'valid';
  return { name, callerName: holderName(certificate), role, keyHash, expiresAt, state };
}

/** Returns each certificate once. */
export function combine(inFiles: readonly KnownCertificate[], listing: Listing): KnownCertificate[] {
  const idOf = (each: KnownCertificate) => JSON.stringify([each.keyHash, each.callerName, each.expiresAt]);
  const listed = listing.certificates.map(
    ({ name, role, keyHash, state, expiresAt = new Date(0), lastUsedAt }): KnownCertificate => ({
      name,
      callerName: name,
      role,
      keyHash,
      expiresAt,
      state: state.toLowerCase().replaceAll('_', '-'),
      lastUsedAt,
    }),
  );
  const byId = new Map(listed.map((each) => [idOf(each), each]));
  const local = inFiles.map((each) => {
    const same = byId.get(idOf(each));
    return {
      ...each,
      state: same?.state === 'revoked' ? same.state : each.state,
      lastUsedAt: same?.lastUsedAt,
    };
  });
  const localIds = new Set(local.map(idOf));
  return [...local, ...listed.filter((each) => !localIds.has(idOf(each)))];
}

function isTrusted({ certificate, intermediates }: Holder, { caFile }: OperatorSite): boolean {
  const trusted = certificatesIn(caFile);
  return containsAuthority(buildCertificatePath(certificate, [...trusted, ...intermediates]), trusted);
}
