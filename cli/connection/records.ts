// Reads node records page by page, and their totals and health.

import { ignoredFilter, ignoredOrder } from '../../client/compat/ignored-filter.ts';
import { pageSize } from '../../client/pages.ts';
import type {
  FleetServiceService,
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
  ListNodeRecordsRequest,
  NodeFilter,
  NodeRecord,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { CommandError } from '../command-error.ts';
import type { Extra } from '../presentation/status/extras.ts';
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
    const problem = ignoredOrder(sorting, page);
    if (problem !== undefined) throw new CommandError(problem);
    yield checked(filter, page).records;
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
export async function fleetTotals(
  { client, call }: FleetConnection,
  filter: NodeFilter,
): Promise<GetFleetTotalsResponse> {
  return checked(filter, await call(client.getFleetTotals, { filter }));
}

/** Counts the matching nodes by health. A provisioner that has this RPC applies every filter. */
export function fleetHealth(
  { client, call }: FleetConnection,
  filter: NodeFilter,
): Promise<Extra<GetFleetHealthResponse>> {
  return extra(call(client.getFleetHealth, { filter }));
}

/** Returns the response. @throws CommandError if the provisioner has ignored a part of the filter */
export function checked<T extends Pick<GetFleetTotalsResponse, 'appliedFilters'>>(
  filter: NodeFilter,
  response: T,
  check = ignoredFilter,
): T {
  const problem = check(filter, response);
  if (problem !== undefined) throw new CommandError(problem);
  return response;
}
