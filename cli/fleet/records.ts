// Reads node records page by page.

import { pageSize } from '../../client/pages.js';
import type {
  FleetServiceService,
  NodeFilter,
  NodeRecord,
} from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { Connection } from '../connection/connect.js';

export type FleetConnection = Connection<FleetServiceService>;

/** Yields the matching records in identity order, at most `limit` in all. */
export async function* recordPages(
  { client, call }: FleetConnection,
  filter: NodeFilter,
  limit = Number.POSITIVE_INFINITY,
): AsyncGenerator<readonly NodeRecord[]> {
  let pageToken = '';
  for (let left = limit; left > 0; ) {
    const page = await call(client.listNodeRecords, {
      filter,
      pageSize: Math.min(pageSize, left),
      pageToken,
    });
    yield page.records;
    left -= page.records.length;
    pageToken = page.nextPageToken;
    if (pageToken === '') return;
  }
}

/** Returns the matching records in identity order, at most `limit`. */
export async function allRecords(
  connection: FleetConnection,
  filter: NodeFilter,
  limit?: number,
): Promise<NodeRecord[]> {
  const records: NodeRecord[] = [];
  for await (const page of recordPages(connection, filter, limit)) records.push(...page);
  return records;
}
