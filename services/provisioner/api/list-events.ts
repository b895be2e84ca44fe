// ListEvents handler: pages through the event log. The page token contains the log ID as well as the cursor,
// so a token from a replaced log is rejected.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { Clock } from '../../../shared/async/clock.ts';
import type { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import type { ListEventsRequest } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import type { EventLogReader, Order } from '../model/log-reader.ts';
import { type EventStore, flushBeforeRead } from '../state/events/log/event-store.ts';
import { type Cursor, firstCursor, list } from '../state/events/watch/listing.ts';
import { StoreError } from '../state/store/log-store.ts';
import { pageSizeArgument, parseRequest } from './arguments.ts';
import { encodePage } from './encode-events.ts';
import { filterSchema } from './event-arguments.ts';

export type ListedLog = EventLogReader & Pick<EventStore, 'flush'>;

interface ListOptions {
  readonly log: ListedLog;
  readonly clock: Clock;
  readonly timeSlicer: TimeSlicer;
}

const requestSchema = z.object({
  pageSize: pageSizeArgument,
  pageToken: z.string(),
  filter: filterSchema,
  newestFirst: z.boolean().transform((newest): Order => (newest ? 'NEWEST_FIRST' : 'OLDEST_FIRST')),
});

/**
 * @returns a serialised ListEventsResponse
 * @throws RpcError INVALID_ARGUMENT, FAILED_PRECONDITION; the signal's reason
 */
export async function listEvents(
  { log, clock, timeSlicer }: ListOptions,
  request: ListEventsRequest,
  signal: AbortSignal,
): Promise<Buffer> {
  const { pageSize: size, pageToken, filter, newestFirst: order } = parseRequest(requestSchema, request);
  if (pageToken === '') await flushBeforeRead(log, clock);
  await log.refresh();
  const { logId } = log;
  const cursor = pageToken === '' ? firstCursor(log, order) : cursorOf(pageToken, logId, order);
  const { events, gaps, next } = await list({ log, timeSlicer, filter, cursor, size, signal });
  if (logId !== log.logId) throw new StoreError('the event log was replaced during the read');
  const nextPageToken = next === undefined ? '' : tokenOf(logId, next);
  return encodePage({ logId, events, gaps, nextPageToken });
}

const tokenPattern = /^events (?<logId>\S+) (?<order>\w+) (?<at>\d{1,15}) (?<oldest>\d{1,15})$/;

function tokenOf(logId: string, { order, at, oldest }: Cursor): string {
  return Buffer.from(`events ${logId} ${order} ${at} ${oldest}`).toString('base64url');
}

function cursorOf(token: string, logId: string, order: Order): Cursor {
  const parts = tokenPattern.exec(Buffer.from(token, 'base64url').toString())?.groups;
  if (parts === undefined) throw invalidField('page_token', 'is not a token returned by ListEvents');
  if (parts.logId !== logId) {
    const message =
      'page_token: refers to an event log that has been replaced; start again from the first page';
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'LOG_REPLACED' });
  }
  if (parts.order !== order)
    throw invalidField(
      'page_token',
      'belongs to a listing in the opposite order; keep newest_first the same on every page',
    );
  return { order, at: Number(parts.at), oldest: Number(parts.oldest) };
}
