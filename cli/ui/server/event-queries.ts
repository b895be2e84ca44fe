// Reads the stored events that the events page shows.

import { pageSize } from '../../../client/pages.ts';
import { inOrder } from '../../../client/watch.ts';
import type { Event, Gap, ListEventsResponse } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { View } from '../../presentation/text/view.ts';
import type { EventRow, Page } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { eventRow, isRoutine } from '../views/events.ts';
import { fillPage } from './fill-page.ts';
import { eventFilter, showsRoutine } from './query-parameters.ts';

const eventsPerPage = 100;
/** About one event in this many is not routine. */
const routineRatio = 6;

export async function readEvents(
  api: ProvisionerApi,
  query: URLSearchParams,
  view: View,
): Promise<Page<EventRow>> {
  const { rows, next } = await listShownEvents(api, query, eventsPerPage, query.get('page') ?? '');
  return { rows: rows.map((item) => eventRow(item, view)), next };
}

/** Reads about `wanted` events to show, newest first. `first` is the provisioner's first page. */
export async function listShownEvents(
  api: ProvisionerApi,
  query: URLSearchParams,
  wanted: number,
  firstToken: string,
): Promise<Page<Event | Gap> & { readonly first: ListEventsResponse | undefined }> {
  const size = showsRoutine(query) ? wanted : Math.min(wanted * routineRatio, pageSize);
  const request = { filter: eventFilter(query), pageSize: size, newestFirst: true };
  let first: ListEventsResponse | undefined;
  const shown = await fillPage({ wanted: wanted / 2, maxPages: 10 }, firstToken, async (pageToken) => {
    const page = await api.listEvents({ ...request, pageToken });
    first ??= page;
    return { rows: shownEvents(inOrder(page), query).toReversed(), next: page.nextPageToken };
  });
  return { ...shown, first };
}

/** The provisioner's filter cannot do this, because an event's details decide whether it is routine. */
export function shownEvents(
  items: readonly (Event | Gap)[],
  query: URLSearchParams,
): readonly (Event | Gap)[] {
  return showsRoutine(query) ? items : items.filter((item) => !('id' in item && isRoutine(item)));
}
