// Reads node records page by page, and their totals and health.

import { pageSize } from '../../client/pages.ts';
import type {
  FleetServiceService,
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
  ListNodeRecordsRequest,
  NodeFilter,
  NodeRecord,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { CommandError } from '../command-error.ts';
import type { Connection } from './connect.ts';
import { extra } from './extra.ts';

export type FleetConnection = Connection<FleetServiceService>;

/** The default is by identity. */
export type Sorting = Pick<ListNodeRecordsRequest, 'order' | 'descending'>;

/** Yields the matching records, at most `limit` in all. */
export async function* recordPages(
  { client, call }: FleetConnection,
  filter: NodeFilter,
  limit = Number.POSITIVE_INFINITY,
  sorting: Sorting = {},
): AsyncGenerator<readonly NodeRecord[]> {
  let pageToken = '';
  for (let left = limit; left > 0;) {
    const page = await call(client.listNodeRecords, {
      ...sorting,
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

/** Returns the matching records, at most `limit`. */
export async function allRecords(
  connection: FleetConnection,
  filter: NodeFilter,
  limit?: number,
  sorting?: Sorting,
): Promise<NodeRecord[]> {
  const records: NodeRecord[] = [];
  for await (const page of recordPages(connection, filter, limit, sorting)) records.push(...page);
  return records;
}

/** Counts the matching records. */
export function fleetTotals(
  { client, call }: FleetConnection,
  filter: NodeFilter,
): Promise<GetFleetTotalsResponse> {
  return call(client.getFleetTotals, { filter });
}

/** Counts the matching nodes by health. */
export function fleetHealth(
  { client, call }: FleetConnection,
  filter: NodeFilter,
): Promise<GetFleetHealthResponse | CommandError> {
  return extra(call(client.getFleetHealth, { filter }));
}
