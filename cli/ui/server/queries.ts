// Answers the page's requests for nodes and stored events.

import { pageSize } from '../../../client/pages.js';
import { inOrder } from '../../../client/watch.js';
import { EventFilter } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { View } from '../../text/view.js';
import type { EventRow, NodeDetails, NodePage, Page } from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { eventRow } from '../views/events.js';
import { nodeDetails } from '../views/node.js';
import { nodeRow } from '../views/nodes.js';
import { eventFilter, nodeFilter } from './query-parameters.js';

const nodesPerPage = 50;
const eventsPerPage = 100;

export async function readNodes(api: ProvisionerApi, query: URLSearchParams, view: View): Promise<NodePage> {
  const filter = nodeFilter(query);
  const [page, { total }] = await Promise.all([
    api.listNodeRecords({ filter, pageSize: nodesPerPage, pageToken: query.get('page') ?? '' }),
    api.getFleetTotals({ filter }),
  ]);
  return { rows: page.records.map((record) => nodeRow(record, view)), next: page.nextPageToken, total };
}

export async function readNode(
  api: ProvisionerApi,
  query: URLSearchParams,
  view: View,
): Promise<NodeDetails> {
  const identity = query.get('id') ?? '';
  // This call comes first, because its errors explain best why a node is unknown.
  const host = await api.getHost({ identity });
  const filter = NodeFilter.create({ identities: [identity] });
  const [{ records }, { reasons }, { events }] = await Promise.all([
    api.listNodeRecords({ filter, pageSize: 1, pageToken: '' }),
    api.getFleetTotals({ filter }),
    api.listEvents({ filter: EventFilter.create({ identity }), pageSize, pageToken: '', newestFirst: true }),
  ]);
  const advice = reasons[0]?.advice ?? '';
  // Older provisioners return no record with the host.
  const record = host.record ?? records[0];
  return nodeDetails({ response: host, record, advice, events: events.toReversed() }, view);
}

export async function readEvents(
  api: ProvisionerApi,
  query: URLSearchParams,
  view: View,
): Promise<Page<EventRow>> {
  const page = await api.listEvents({
    filter: eventFilter(query),
    pageSize: eventsPerPage,
    pageToken: query.get('page') ?? '',
    newestFirst: true,
  });
  const rows = inOrder(page).map((item) => eventRow(item, view));
  return { rows: rows.reverse(), next: page.nextPageToken };
}
