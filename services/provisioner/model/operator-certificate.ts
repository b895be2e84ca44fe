// Describes the certificate of an admin, an operator or a viewer, as the site remembers it.

import { hash } from 'node:crypto';
import { z } from 'zod';
import { personRoles } from '../../../shared/tls/roles.js';
import { sha256Pattern } from '../../../shared/trust/stored-revocations.js';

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

/** How long an expired certificate stays listed, and how long it can be a problem. */
export const listedAfterExpiryMs = 7 * 86_400_000;

/** Returns the stored key. It covers only signed content, because a holder can alter a certificate's own hash. */
export function idOf({ keyHash, name, validFrom, expiresAt }: OperatorCertificate): string {
  return hash('sha256', JSON.stringify([keyHash, name, validFrom, expiresAt]));
}

/** Chooses between two descriptions of one certificate. A tie goes to the first. */
export function laterUsed(one: OperatorCertificate, other: OperatorCertificate): OperatorCertificate {
  return (other.lastUsedAt ?? 0) > (one.lastUsedAt ?? 0) ? other : one;
}
