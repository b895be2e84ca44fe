// Describes the certificate of an admin, an operator or a viewer, as the site remembers it.

import { hash } from 'node:crypto';
import * as z from 'zod';
import { personRoles } from '../../../shared/tls/roles.ts';
import { sha256Pattern } from '../../../shared/trust/stored-revocations.ts';

const time = z.number().min(0).max(8.64e15);

/** The stored value. Times are Unix milliseconds. */
export const operatorCertificateSchema = z.object({
  /** The common name, as in events. It is printable, and can be empty. */
  name: z.string(),
  role: z.enum(personRoles),
  keyHash: z.string().regex(sha256Pattern),
  /** The hash of its issuer's key, if that CA was in `tls.ca` itself. */
  issuerKeyHash: z.string().optional(),
  validFrom: z.number(),
  expiresAt: time,
  /** Undefined if it has not called a provisioner. */
  lastUsedAt: time.optional(),
});

export type OperatorCertificate = Readonly<z.infer<typeof operatorCertificateSchema>>;

export type OperatorState = 'VALID' | 'EXPIRED' | 'REVOKED' | 'CA_DROPPED';

export interface ListedOperator extends OperatorCertificate {
  readonly state: OperatorState;
}

/**
 * The time after its expiry for which an operator's certificate stays listed.
 * @limit credentials It is dropped from the list, unless it is still a problem.
 */
export const listedAfterExpiryMs = 7 * 86_400_000;

/** Returns the stored key. It covers only signed content, because a holder can alter a certificate's own hash. */
export function idOf({ keyHash, name, validFrom, expiresAt }: OperatorCertificate): string {
  return hash('sha256', JSON.stringify([keyHash, name, validFrom, expiresAt]));
}

/** Chooses between two descriptions of one certificate. A tie goes to the first. */
export function laterUsed(one: OperatorCertificate, other: OperatorCertificate): OperatorCertificate {
  return (other.lastUsedAt ?? 0) > (one.lastUsedAt ?? 0) ? other : one;
}

/**
 * Returns the certificates whose expiry is a problem: the one that each holder used last, if that use was in the second
 * half of its lifetime. The result does not depend on the current time, so only a revocation or the use of another
 * certificate removes one. A renewal alone does not, because a new access file may never reach its holder.
 */
export function reliedOn<Certificate extends OperatorCertificate>(
  unrevoked: readonly Certificate[],
): Certificate[] {
  const lastUsedLast = unrevoked.toSorted(
    (one, other) => (one.lastUsedAt ?? 0) - (other.lastUsedAt ?? 0) || one.expiresAt - other.expiresAt,
  );
  const byHolder = new Map(lastUsedLast.map((each) => [holderOf(each), each]));
  return [...byHolder.values()].filter(
    ({ validFrom, expiresAt, lastUsedAt }) =>
      lastUsedAt !== undefined && lastUsedAt >= (validFrom + expiresAt) / 2,
  );
}

/** Names a certificate's holder in a message. */
export function holderOf({ name, keyHash }: OperatorCertificate): string {
  return name || `the key ${keyHash}`;
}
