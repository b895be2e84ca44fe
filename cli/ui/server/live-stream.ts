// Sends server-sent events to one page. A page that reads slowly misses updates instead of buffering them.

import type { ServerResponse } from 'node:http';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import {
  type Event,
  type Gap,
  ListEventsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { CommandError } from '../../command-error.ts';
import type { View } from '../../presentation/text/view.ts';
import { type LiveMessage, liveEventRows } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { eventRow, eventTypes } from '../views/events.ts';
import { overviewOf } from '../views/overview.ts';
import { listShownEvents, shownEvents } from './event-queries.ts';
import { toHttpError } from './http.ts';
import type { Poller } from './poller.ts';
import { eventFilter } from './query-parameters.ts';

export interface LiveStreamOptions {
  readonly api: ProvisionerApi;
  readonly poller: Poller;
  /** With `events`, the stream includes the events that match the other parameters. */
  readonly query: URLSearchParams;
  readonly view: () => View;
  readonly clock: Clock;
  readonly allowActions: boolean;
}

const retryMs = 2000;

/** Streams until the page disconnects. */
export async function streamLive(response: ServerResponse, options: LiveStreamOptions): Promise<void> {
  const { api, poller, query, view, clock, allowActions } = options;
  const closed = new AbortController();
  const { signal } = closed;
  response.once('close', () => closed.abort());
  response.writeHead(200, { 'content-type': 'text/event-stream' }).write(`retry: ${retryMs}\n\n`);
  const send = (message: LiveMessage) => void response.write(`data: ${JSON.stringify(message)}\n\n`);

  let sentUntil = 0;
  const unsent: (Event | Gap)[] = [];
  const sendEvents = (items: readonly (Event | Gap)[], first: boolean) => {
    const now = view();
    send({ kind: 'events', first, rows: items.map((item) => eventRow(item, now)).reverse() });
  };
  const update = () => {
    const { latest, history } = poller;
    if (latest instanceof CommandError) send({ kind: 'unavailable', message: latest.message });
    else send({ kind: 'overview', overview: overviewOf(latest, view(), allowActions, api.address()) });
    const samples = history.after(sentUntil);
    sentUntil = samples.at(-1)?.time ?? sentUntil;
    if (samples.length > 0) send({ kind: 'samples', samples });
    if (unsent.length > 0) sendEvents(unsent.splice(0), false);
  };
  send({ kind: 'eventTypes', types: eventTypes });
  poller.subscribe(() => response.writableNeedDrain || update(), signal);

  while (query.has('events') && !signal.aborted) {
    try {
      unsent.length = 0;
      await followEvents(options, signal, {
        newest: (items) => sendEvents(items, true),
        added: (items) => {
          unsent.push(...items);
          unsent.splice(0, unsent.length - liveEventRows);
        },
      });
    } catch (error) {
      const message = toHttpError(error)?.message;
      if (message === undefined) throw error;
      if (!response.writableNeedDrain) send({ kind: 'eventsFailed', message });
      await sleep(clock, retryMs, signal).catch(() => {});
    }
  }
}

/** Passes on the newest stored events and then each new one, oldest first. The watch reconnects by itself. */
async function followEvents(
  { api, query }: LiveStreamOptions,
  stop: AbortSignal,
  on: Record<'newest' | 'added', (items: readonly (Event | Gap)[]) => void>,
): Promise<void> {
  const filter = eventFilter(query);
  // Reading the end of the log before the list leaves no hole between the list and the watch.
  const { log } = await api.getStatus({});
  const { rows, first: page = ListEventsResponse.create() } = await listShownEvents(
    api,
    query,
    liveEventRows,
    '',
  );
  on.newest(rows.slice(0, liveEventRows).reverse());
  const [end, newest] = [log?.logId === page.logId ? log.last : 0n, page.events[0]?.sequence ?? 0n];
  const after = { logId: page.logId, sequence: end > newest ? end : newest };
  for await (const message of api.watchEvents({
    start: { $case: 'after', value: after },
    filter,
    signal: stop,
  })) {
    if (message.kind === 'events') on.added(shownEvents(message.events, query));
    if (message.kind === 'gap') on.added([message.gap]);
  }
}
