// Finds the confirmed nodes whose names are neither bound nor retired.

import { pageSize, pagesOf } from '../../client/pages.ts';
import { FleetServiceService, type NodeRecord } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../shared/gen/slipway/provisioner/v1/identity.ts';
import { filterOf } from '../options/node-filter.ts';
import type { Terminal } from '../terminal.ts';
import type { Connection } from './connect.ts';
import { awaitingCurrentRecords, takeoverWaitMs } from './current-records.ts';
import { allRecords } from './records.ts';

/** Returns their records. @param match a glob that limits the names */
export async function unboundRecords(
  connection: Connection<unknown>,
  { match = '' }: { readonly match?: string },
  terminal: Pick<Terminal, 'err'>,
): Promise<NodeRecord[]> {
  const call = awaitingCurrentRecords(connection.call, takeoverWaitMs, terminal);
  // A node is bound before it is confirmed, so this order does not list one that joins meanwhile.
  const records = await allRecords({ ...connection, client: FleetServiceService, call }, filterOf({ match }));
  const bound = new Set<string>();
  const pages = pagesOf((pageToken) =>
    call(IdentityServiceService.listIdentities, { match, token: '', pageSize, pageToken }),
  );
  for await (const { bindings } of pages) for (const { identity } of bindings) bound.add(identity);
  return records.filter(({ identity, confirmedAt }) => confirmedAt !== undefined && !bound.has(identity));
}
