// Implements `slipway events` without `--follow`: prints stored events, oldest first, in bounded memory.

import { pageSize } from '../../../client/pages.ts';
import { inOrder, type Start } from '../../../client/watch.ts';
import {
  EventFilter,
  ListEventsResponse,
  type LogPosition,
  type ProvisioningEventServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { Connection } from '../../connection/connect.ts';
import { type EventPredicate, printWatch } from '../../connection/watch.ts';
import type { Terminal } from '../../terminal.ts';
import { openEventPrinter } from './printer.ts';

type Events = Connection<ProvisioningEventServiceService>;

interface ReadOptions {
  readonly filter: EventFilter;
  readonly keep?: EventPredicate | undefined;
  readonly json: boolean;
}

/**
 * Up to this many events are buffered and reversed. For more, the start position is found first and then streamed.
 */
const maxBufferedEvents = 10_000;

/** Prints the newest `count` matching events. */
export async function printNewest(
  connection: Events,
  { count, filter, keep, json }: ReadOptions & { readonly count: number },
  terminal: Terminal,
): Promise<void> {
  const found = ListEventsResponse.create();
  for await (const page of newestFirst(connection, filter, count, keep)) {
    found.logId = page.logId;
    if (count > maxBufferedEvents) found.events = [...found.events, ...page.events].slice(-1);
    else {
      found.events.push(...page.events);
      found.gaps.push(...page.gaps);
    }
  }
  const [oldest] = found.events.reverse();
  if (count > maxBufferedEvents && oldest !== undefined) {
    const start = { $case: 'after', value: { logId: found.logId, sequence: oldest.sequence - 1n } } as const;
    return printAll(connection, { start, filter, keep, json }, terminal);
  }
  const printer = await openEventPrinter(found.logId, json, terminal);
  for (const item of inOrder(found)) 'id' in item ? printer.events([item]) : printer.gap(item);
  printer.end();
}

/** Yields pages of matching events until `count` is reached. An empty page is not necessarily the last. */
async function* newestFirst(
  { client, call }: Events,
  filter: EventFilter,
  count: number,
  keep?: EventPredicate,
): AsyncGenerator<ListEventsResponse> {
  let pageToken = '';
  let missing = count;
  do {
    const wanted = keep ? pageSize : Math.min(missing, pageSize);
    const page = await call(client.listEvents, { pageSize: wanted, pageToken, filter, newestFirst: true });
    if (keep) {
      page.events = page.events.filter(keep).slice(0, missing);
      const oldest = page.events[missing - 1]?.sequence ?? 0n;
      page.gaps = page.gaps.filter(({ first }) => first > oldest);
    }
    yield page;
    missing -= page.events.length;
    pageToken = page.nextPageToken;
  } while (pageToken !== '' && missing > 0);
}

/** Prints the matching events from `start` up to the event that was newest when the call began. */
export async function printAll(
  connection: Events,
  { start, filter, keep, json }: ReadOptions & { readonly start: Start },
  terminal: Terminal,
): Promise<void> {
  const newest = await newestOf(connection, filter);
  const end = newest.sequence;
  const printer = await openEventPrinter(newest.logId, json, terminal);
  await printWatch(connection, { start, filter, keep }, terminal, (message) => {
    if (message.kind === 'events') printer.events(message.events.filter(({ sequence }) => sequence <= end));
    if (message.kind === 'gap') printer.gap(message.gap);
    const { logId, sequence } = message.position;
    return logId === newest.logId && sequence >= end ? 'done' : 'more';
  });
  printer.end();
}

/**
 * Returns the position after the newest event that is older than `since`. If there is none, it returns the start of
 * the log, so that expired events are reported as a gap.
 */
export async function startAt(connection: Events, since: Date): Promise<Start> {
  const position = { logId: '', sequence: 0n };
  for await (const { logId, events } of newestFirst(connection, EventFilter.create(), Infinity)) {
    const older = events.find(({ time }) => time !== undefined && time < since);
    position.logId = logId;
    position.sequence = older?.sequence ?? 0n;
    if (older !== undefined) break;
  }
  return { $case: 'after', value: position };
}

/** Returns the position of the newest matching event, with sequence 0 if none matches. */
async function newestOf(connection: Events, filter: EventFilter): Promise<LogPosition> {
  const position = { logId: '', sequence: 0n };
  for await (const { logId, events } of newestFirst(connection, filter, 1)) {
    position.logId = logId;
    position.sequence = events[0]?.sequence ?? 0n;
  }
  return position;
}
