// Answers the page's requests for nodes and identities.

import { pageSize } from '../../../client/pages.ts';
import { stalenessOf } from '../../../client/staleness.ts';
import { EventFilter } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { extra, extraTimeoutMs } from '../../connection/extra.ts';
import { checkFilter } from '../../connection/names.ts';
import { assessmentNotes } from '../../presentation/describe/assessment.ts';
import type { History } from '../../presentation/describe/attention.ts';
import { listed } from '../../presentation/status/extras.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Identities, NodeDetails, NodePage } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { bindingRow, pendingRow } from '../views/identities.ts';
import { nodeDetails } from '../views/node.ts';
import { nodeRow } from '../views/nodes.ts';
import { fillPage } from './fill-page.ts';
import { nodeFilter, nodeOrder, searchGlob } from './query-parameters.ts';

const rowsPerPage = 50;

export async function readNodes(api: ProvisionerApi, query: URLSearchParams, view: View): Promise<NodePage> {
  const order = nodeOrder(query);
  const filter = nodeFilter(query);
  const [warnings, page, totals] = await Promise.all([
    checkFilter(api, filter),
    api.listNodeRecords({ filter, ...order, pageSize: rowsPerPage, pageToken: query.get('page') ?? '' }),
    api.getFleetTotals({ filter }),
  ]);
  return {
    rows: page.records.map((record) => nodeRow(record, view)),
    next: page.nextPageToken,
    total: totals.total,
    note: warnings
      .concat(assessmentNotes(page), stalenessOf(page) ?? [])
      .map((text) => sentence(capitalise(text)))
      .join(' '),
  };
}

export async function readNode(
  api: ProvisionerApi,
  query: URLSearchParams,
  view: View,
): Promise<NodeDetails> {
  const identity = query.get('id') ?? '';
  // This call comes first, because its errors explain best why a node is unknown.
  const host = await api.getHost({ identity });
  const [{ events }, delivery] = await Promise.all([
    api.listEvents({ filter: EventFilter.create({ identity }), pageSize, pageToken: '', newestFirst: true }),
    extra(api.getDelivery({ identity })),
  ]);
  const { record } = host;
  const history = record?.health === NodeHealth.FAILING ? await readHistory(api) : {};
  return nodeDetails({ response: host, record, events: events.toReversed(), delivery, history }, view);
}

/** The node's page stands without these lists, so their calls may fail. */
async function readHistory(api: ProvisionerApi): Promise<History> {
  const [changes, rollouts] = await Promise.all([
    extra(api.listChanges(extraTimeoutMs)),
    extra(api.listRollouts({})),
  ]);
  return { changes: listed(changes)?.changes, rollouts: listed(rollouts)?.rollouts };
}

export async function readIdentities(
  api: ProvisionerApi,
  query: URLSearchParams,
  view: View,
): Promise<Identities> {
  const request = { match: searchGlob(query), token: '', pageSize: rowsPerPage };
  const [{ nodeKeys }, { machines, unavailable }, bindings] = await Promise.all([
    api.getStatus({}),
    api.listPendingMachines({}),
    // A filtered page covers 1,000 bindings.
    fillPage({ wanted: 1, maxPages: 200 }, query.get('page') ?? '', async (pageToken) => {
      const page = await api.listIdentities({ ...request, pageToken });
      return { rows: page.bindings.map((binding) => bindingRow(binding, view)), next: page.nextPageToken };
    }),
  ]);
  return {
    pending: machines
      .filter(({ refusal }) => matchesGlob(request.match || '*', refusal?.identity ?? ''))
      .map((machine) => pendingRow(machine, view)),
    pendingNote: unavailable.map((why) => sentence(`Not included: ${printable(why)}`)).join(' '),
    enrolmentClosed: nodeKeys?.enrolmentClosed ?? false,
    storeIsNew: nodeKeys?.storeIsNew ?? false,
    bindings,
  };
}
