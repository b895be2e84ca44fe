// Routes the page's `api/*` requests, after the guard has admitted them.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import type { Clock } from '../../../shared/async/clock.ts';
import { CommandError } from '../../command-error.ts';
import { csvHeader, csvRows } from '../../presentation/fleet/csv.ts';
import { listed } from '../../presentation/status/extras.ts';
import type { View } from '../../presentation/text/view.ts';
import type { ExportRequest } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { servicesOf } from '../views/services.ts';
import { perform } from './actions.ts';
import { ChangeReader } from './change-reader.ts';
import { readEvents } from './event-queries.ts';
import { HttpError, parseBody, readJson, requireMethod, sendJson } from './http.ts';
import { streamLive } from './live-stream.ts';
import { readIdentities, readNode, readNodes } from './node-queries.ts';
import { Plans } from './plans.ts';
import type { Poller } from './poller.ts';
import { viewFor } from './query-parameters.ts';
import { exportSchema, Selections } from './selection.ts';

export interface ApiContext {
  readonly api: ProvisionerApi;
  readonly poller: Poller;
  readonly clock: Clock;
  /** False makes the dashboard read-only. */
  readonly allowActions: boolean;
}

/** @throws HttpError or CommandError if the request is refused */
export type ApiRouter = (
  request: IncomingMessage,
  response: ServerResponse,
  target: { readonly path: string; readonly query: URLSearchParams },
) => Promise<void>;

export function createApiRouter(context: ApiContext): ApiRouter {
  const { api, poller, clock, allowActions } = context;
  const plans = new Plans(api, clock);
  const changes = new ChangeReader(api);
  const selections = new Selections(api, clock);
  const queries = new Map<string, (query: URLSearchParams, view: View) => unknown>([
    ['api/nodes', (query, view) => readNodes(api, query, view)],
    ['api/selection', (query) => selections.save(query)],
    ['api/node', (query, view) => readNode(api, query, view)],
    ['api/identities', (query, view) => readIdentities(api, query, view)],
    ['api/events', (query, view) => readEvents(api, query, view)],
    ['api/plan', (query, view) => plans.read(query, view)],
    ['api/changes', (_, view) => changes.list(view)],
    ['api/change', (query, view) => changes.read(query.get('id') ?? '', view)],
    [
      'api/services',
      (_, view) => {
        const { latest } = poller;
        if (latest instanceof CommandError) throw latest;
        return servicesOf(latest.status, listed(latest.webhooks), view);
      },
    ],
  ]);
  return async (request, response, { path, query }) => {
    const view = viewFor(query, clock);
    requireMethod(
      request,
      response,
      ['api/actions', 'api/export'].includes(path) ? ['POST'] : ['GET', 'HEAD'],
    );
    if (path === 'api/live') return streamLive(response, { ...context, query, view });
    checkDataFilter(query, allowActions);
    if (path === 'api/export') {
      const selection = parseBody(exportSchema, await readJson(request), 'selection');
      if ('query' in selection) checkDataFilter(new URLSearchParams(selection.query), allowActions);
      return exportCsv(selections, selection, response);
    }
    // A plan can run the helper for every node.
    if (!allowActions && (path === 'api/actions' || path === 'api/plan'))
      throw new HttpError(403, 'this dashboard is read-only; start slipway ui with --allow-actions');
    if (path === 'api/actions') {
      const notice = await perform({ api, plans, selections }, await readJson(request)).finally(() =>
        poller.invalidate(),
      );
      return sendJson(response, 200, notice);
    }
    const read = queries.get(path);
    if (read === undefined) throw new HttpError(404, 'no such path');
    sendJson(response, 200, await read(query, view()));
  };
}

/** The filter reveals the data file's cells, and a read-only dashboard may hold an operator's certificate. */
function checkDataFilter(query: URLSearchParams, allowActions: boolean): void {
  if (!allowActions && query.has('data'))
    throw new HttpError(403, 'this dashboard is read-only, and only operators can filter by data');
}

/** A failure after the first page breaks the connection, so the browser saves no partial file. */
async function exportCsv(
  selections: Selections,
  selection: ExportRequest,
  response: ServerResponse,
): Promise<void> {
  const pages = selections.pages(selection);
  const first = await pages.next();
  response.writeHead(200, { 'content-type': 'text/csv; charset=utf-8' });
  await pipeline(async function* () {
    yield csvHeader + csvRows(first.done ? [] : first.value);
    for await (const records of pages) yield csvRows(records);
  }, response);
}
