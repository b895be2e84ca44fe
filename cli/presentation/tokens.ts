// Provides the state and the short form of a provisioning token.

import type { TokenSummary } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';

/** The length of a fingerprint in a list, which `slipway token revoke` accepts. */
export const abbreviationLength = 12;

/** @param now Unix milliseconds */
export function tokenState(
  { revokedAt, revokedByFile, expiresAt, uses, usesSpent }: TokenSummary,
  now: number,
): 'revoked' | 'expired' | 'exhausted' | 'valid' {
  if (revokedAt !== undefined || revokedByFile) return 'revoked';
  if (expiresAt !== undefined && expiresAt.getTime() <= now) return 'expired';
  return uses > 0 && usesSpent >= uses ? 'exhausted' : 'valid';
}
