// Classifies a claim to an identity against its current lease. The functions here have no side effects.

import type { Announcement, Refused, Reply } from '../model/announcement.ts';
import { isSameBoot } from '../model/boot.ts';
import type { Lease } from './lease.ts';

export type Claim =
  /** The claimant can take the lease without a probe. */
  | { readonly kind: 'FREE' }
  /** The claimant holds the lease. */
  | { readonly kind: 'HOLDER'; readonly lease: Lease }
  /** The holder resent its last report. It gets the same reply, and nothing changes. */
  | { readonly kind: 'REPEAT'; readonly reply: Reply }
  /** The claimant is another boot, or the same boot at another address. The incumbent must be probed. */
  | { readonly kind: 'CONTEST'; readonly lease: Lease }
  /** The holder's boot ID with a different certificate. The report is refused and the incumbent is probed. */
  | { readonly kind: 'IMPOSTOR'; readonly lease: Lease }
  /**
   * The claim cannot affect the lease: it is a SHUTDOWN from a claimant that does not hold the lease, or the lease
   * is reserved for the next boot of a node that shut down.
   */
  | { readonly kind: 'IGNORED'; readonly lease: Lease }
  | Refused;

/** The fields needed to classify a claim. */
export type Claimant = Pick<
  Announcement,
  'source' | 'type' | 'bootId' | 'certificateSha256' | 'sequence' | 'digest'
> & { readonly address: string };

/** @param lease undefined if the identity has no lease */
export function claimOf(lease: Lease | undefined, claimant: Claimant): Claim {
  if (lease === undefined) return { kind: 'FREE' };
  if (isSameBoot(lease, claimant)) return claimOfBoot(lease, claimant);
  if (lease.phase === 'GONE') {
    return claimant.type === 'SHUTDOWN' || isReservedElsewhere(lease, claimant)
      ? { kind: 'IGNORED', lease }
      : { kind: 'FREE' };
  }
  if (lease.bootId === claimant.bootId) return { kind: 'IMPOSTOR', lease };
  if (claimant.type === 'SHUTDOWN') return { kind: 'IGNORED', lease };
  const { replaced } = lease;
  const wasReplaced = replaced !== undefined && isSameBoot(replaced, claimant);
  // The probe already reached the incumbent's address, so a second probe is unnecessary. A response from the
  // replaced boot is an exception, because it may predate the replacement.
  if (!isReport(claimant) && lease.address === claimant.address && !wasReplaced) return { kind: 'FREE' };
  if (wasReplaced && isReport(claimant) && claimant.sequence <= replaced.sequence) {
    return stale(replaced.sequence);
  }
  return { kind: 'CONTEST', lease };
}

function claimOfBoot(lease: Lease, claimant: Claimant): Claim {
  const repeat = isReport(claimant) ? sequenceClaim(lease, claimant) : undefined;
  if (repeat !== undefined) return repeat;
  // A late probe response must not revive a node that has since shut down.
  if (lease.phase === 'GONE') return isReport(claimant) ? { kind: 'FREE' } : { kind: 'IGNORED', lease };
  if (lease.address === claimant.address) return { kind: 'HOLDER', lease };
  return { kind: claimant.type === 'SHUTDOWN' ? 'IGNORED' : 'CONTEST', lease };
}

/** Detects a repeated, stale or reused sequence number. Returns undefined if the report is new. */
export function sequenceClaim(
  last: { readonly sequence: bigint; readonly digest: string; readonly reply: Reply },
  claimant: Pick<Claimant, 'sequence' | 'digest'>,
): Extract<Claim, { kind: 'REPEAT' | 'REFUSED' }> | undefined {
  if (claimant.sequence > last.sequence) return undefined;
  if (claimant.sequence < last.sequence) return stale(last.sequence);
  if (claimant.digest === last.digest) return { kind: 'REPEAT', reply: last.reply };
  return {
    kind: 'REFUSED',
    reason: 'SEQUENCE_REUSED',
    message: `this boot already used sequence ${last.sequence} for a different report`,
  };
}

/** The refusal for an IMPOSTOR claim. */
export const certificateMismatch: Refused = {
  kind: 'REFUSED',
  reason: 'CERTIFICATE_MISMATCH',
  message: 'this boot ID is already registered with a different certificate',
};

function stale(last: bigint): Refused {
  return {
    kind: 'REFUSED',
    reason: 'SEQUENCE_STALE',
    message: `the report is out of date: this boot has already reported sequence ${last}`,
  };
}

/**
 * Returns true if the lease is reserved for another address. After a shutdown, the next boot is expected at the
 * same address, so that an impostor cannot take the identity by waiting for a restart.
 */
export function isReservedElsewhere(
  { reservedAddress }: Lease,
  { address }: Pick<Claimant, 'address'>,
): boolean {
  return reservedAddress !== '' && reservedAddress !== address;
}

function isReport(claimant: Claimant): boolean {
  return claimant.source === 'REPORTED';
}
