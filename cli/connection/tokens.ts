// Connects to the provisioner's token service, which older releases lack.

import { pageSize, pagesOf } from '../../client/pages.ts';
import { TokenServiceService, type TokenSummary } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { newerService } from './compat/newer-service.ts';
import type { Connection } from './connect.ts';

export type TokenConnection = Connection<typeof TokenServiceService>;

/** Calls `use` with a connection, and then closes it. */
export const withTokens = newerService(TokenServiceService, 'issue, list or revoke tokens');

/** Returns every listed token whose fingerprint starts with the prefix. */
export async function fetchTokens(
  { client, call }: TokenConnection,
  fingerprintPrefix: string,
): Promise<TokenSummary[]> {
  const tokens: TokenSummary[] = [];
  for await (const page of pagesOf((pageToken) =>
    call(client.listTokens, { fingerprintPrefix, pageSize, pageToken }),
  ))
    tokens.push(...page.tokens);
  return tokens;
}
