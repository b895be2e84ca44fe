// Converts the limits of a new token to the request for IssueToken.

import type { IssueTokenRequest } from '../shared/gen/slipway/provisioner/v1/tokens.ts';
import { toDuration } from '../shared/grpc/time.ts';
import type { TokenOptions } from './api.ts';
import { SettingsError } from './settings-error.ts';

const maxUint32 = 2 ** 32 - 1;

/** The provisioner checks the ranges. @throws SettingsError for a value that the wire format would change */
export function tokenRequest(options: TokenOptions): IssueTokenRequest {
  const { uses, joinRule = '', validityMs, identities = [], requireApproval = false, ephemeralMs } = options;
  if (uses !== undefined && (!Number.isInteger(uses) || uses < 1 || uses > maxUint32))
    throw new SettingsError('uses must be a whole number from 1 to 1000000');
  const neverExpires = validityMs === Number.POSITIVE_INFINITY;
  return {
    uses: uses ?? 0,
    joinRule,
    validity: validityMs === undefined || neverExpires ? undefined : toDuration(validityMs),
    neverExpires,
    identities: [identities].flat(),
    requireApproval,
    ephemeral: ephemeralMs === undefined ? undefined : toDuration(ephemeralMs),
  };
}
