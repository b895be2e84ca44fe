// Lists the tokens that the provisioner has issued.

import { pageSize, pagesOf } from '../../client/pages.ts';
import type { TokenServiceService, TokenSummary } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';
import type { Connection } from './connect.ts';

export type TokenConnection = Connection<typeof TokenServiceService>;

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
