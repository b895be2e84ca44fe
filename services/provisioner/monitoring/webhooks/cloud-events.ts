// Converts log items to CloudEvents 1.0, and those to request bodies. Only a sample depends on when it is built.

import { createHash, randomUUID } from 'node:crypto';
import { decodeToJson } from '../../../../shared/grpc/json.ts';
import type { LogEvent, LogGap } from '../../model/log-reader.ts';
import type { SiteProblem } from '../../model/problem.ts';
import type { LogReplaced } from '../../state/events/watch/start.ts';

export interface CloudEvent {
  readonly specversion: '1.0';
  readonly id: string;
  readonly source: string;
  readonly type: string;
  readonly subject?: string;
  readonly time?: string;
  readonly datacontenttype: 'application/json';
  readonly data: object;
}

export interface Payload {
  /** The `webhook-id` header. It depends only on the events' IDs. */
  readonly id: string;
  readonly contentType: string;
  readonly body: Buffer;
}

/** The ID is the event's UUID, which also survives the restoring of a backup under a new log ID. */
export function fromLogEvent(site: string, logId: string, { bytes, header }: LogEvent): CloudEvent {
  const event = decodeToJson('slipway.provisioner.v1.Event', bytes) as { id: string; time?: string };
  return envelope(site, event.id, header.type.toLowerCase(), {
    ...(header.identity !== '' && { subject: header.identity }),
    ...(event.time !== undefined && { time: event.time }),
    data: { logId, ...event },
  });
}

/** @param logId the log that the gap's sequence numbers refer to */
export function fromGap(
  site: string,
  logId: string,
  { first, last, reason }: LogGap | LogReplaced,
): CloudEvent {
  const gap = { logId, first: String(first), last: String(last), reason: `GAP_REASON_${reason}` };
  return envelope(site, `gap_${logId}_${first}_${last}_${reason.toLowerCase()}`, 'gap', { data: { gap } });
}

/** @param now Unix milliseconds */
export function sampleEvent(site: string, webhook: string, now: number): CloudEvent {
  return envelope(site, randomUUID(), 'test', { time: new Date(now).toISOString(), data: { site, webhook } });
}

/** Stands for a PROBLEM_STARTED that the log cannot deliver. */
export function problemEvent(site: string, problemStarted: SiteProblem): CloudEvent {
  return envelope(site, randomUUID(), 'problem_started', { data: { problemStarted } });
}

/** Stands for the events from `first` to the sequence number `last`. Only its text is sent. */
export function summaryEvent(site: string, first: CloudEvent, last: number, text: string): CloudEvent {
  const time = first.time === undefined ? {} : { time: first.time };
  return envelope(site, `summary_${first.id}_${last}`, 'summary', { ...time, data: { text } });
}

function envelope(
  site: string,
  id: string,
  type: string,
  rest: Pick<CloudEvent, 'subject' | 'time' | 'data'>,
): CloudEvent {
  const source = `/slipway/${encodeURIComponent(site)}`;
  return {
    specversion: '1.0',
    id,
    source,
    type: `slipway.${type}`,
    datacontenttype: 'application/json',
    ...rest,
  };
}

/** @param events exactly one, unless `isBatched` */
export function toPayload(events: readonly [CloudEvent, ...CloudEvent[]], isBatched: boolean): Payload {
  const [first] = events;
  const digest = createHash('sha256').update(events.map(({ id }) => id).join());
  return {
    id: events.length === 1 ? first.id : `batch_${digest.digest('hex').slice(0, 32)}`,
    contentType: `application/cloudevents${isBatched ? '-batch' : ''}+json; charset=utf-8`,
    body: Buffer.from(JSON.stringify(isBatched ? events : first)),
  };
}
