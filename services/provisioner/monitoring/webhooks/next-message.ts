// Reads the contents of a webhook's next request from the event log.

import type { TimeSlicer } from '../../../../shared/async/time-slicer.ts';
import type { EventLogReader } from '../../model/log-reader.ts';
import type { WebhookCursor } from '../../model/webhook.ts';
import { type EventFilter, matches } from '../../state/events/watch/filter.ts';
import { maxScanned } from '../../state/events/watch/listing.ts';
import { maxBatchBytes, maxBatchEvents, readItems } from '../../state/events/watch/log-slice.ts';
import { logReplaced, type Position } from '../../state/events/watch/start.ts';
import { type CloudEvent, fromGap, fromLogEvent } from './cloud-events.ts';

/** One gap, consecutive matching events, or one summary. */
export interface Message {
  readonly events: readonly [CloudEvent, ...CloudEvent[]];
  /** The events and gaps of the log that the message covers. */
  readonly counts: { readonly events: number; readonly gaps: number };
  /** The position after the delivery. */
  readonly end: Position;
  /** Identifies the recurring failures in a summary. */
  readonly repeatKeys?: ReadonlySet<string>;
}

export interface MessageSource {
  readonly log: EventLogReader;
  readonly site: string;
  readonly filter: EventFilter;
  /** A further condition on the events that match the filter. */
  readonly accepts?: (event: CloudEvent) => boolean;
  readonly timeSlicer: TimeSlicer;
}

export interface NextMessage {
  /** The cursor's position, moved past the excluded events that precede the message. */
  readonly start: Position;
  /** Undefined if no matching event was found. A long scan ends before the end of the log. */
  readonly message: Message | undefined;
}

/** The smallest read, so that a filter that skips many events does not need one read for each. */
const minReadItems = 32;

const oneGap = { events: 0, gaps: 1 } as const;

/**
 * Returns the same message again for a cursor with `pendingThrough`, as long as the log has its events.
 *
 * @throws StoreError
 */
export async function nextMessage(
  source: MessageSource,
  cursor: WebhookCursor,
  maxEvents: number,
): Promise<NextMessage> {
  const { log, site } = source;
  const { logId } = log;
  const start = { logId: cursor.logId, sequence: cursor.sequence };
  // A cursor is beyond the end if the log was restored without its high-water mark.
  if (cursor.logId !== logId || cursor.sequence > log.last) {
    const gap = fromGap(site, cursor.logId, logReplaced(start));
    return { start, message: { events: [gap], counts: oneGap, end: { logId, sequence: 0 } } };
  }
  const next = await scan(source, cursor, maxEvents);
  return log.logId === logId ? next : nextMessage(source, cursor, maxEvents);
}

async function scan(source: MessageSource, cursor: WebhookCursor, maxEvents: number): Promise<NextMessage> {
  const { log, site, filter, accepts, timeSlicer } = source;
  const { logId, sequence, pendingThrough } = cursor;
  const through = Math.min(pendingThrough || sequence + maxScanned, log.last);
  const readSize = Math.min(Math.max(maxEvents, minReadItems), maxBatchEvents);
  const events: CloudEvent[] = [];
  let [start, end, at, bytes] = [sequence, sequence, sequence, 0];
  const result = (): NextMessage => {
    const [first, ...rest] = events;
    const counts = first?.type === 'slipway.gap' ? oneGap : { events: events.length, gaps: 0 };
    const message = first && { events: [first, ...rest] as const, counts, end: { logId, sequence: end } };
    return { start: { logId, sequence: start }, message };
  };
  while (at < through) {
    const items = await timeSlicer.run(() => readItems(log, at, Math.min(readSize, through - at)));
    if (items.length === 0) break;
    for (const item of items) {
      if (at >= through) break;
      if (item.kind === 'GAP') {
        if (events.length > 0) return result();
        // Retention may have extended a gap since its first attempt.
        end = Math.min(item.last, pendingThrough || item.last);
        events.push(fromGap(site, logId, { ...item, last: end }));
        return result();
      }
      at = item.sequence;
      // If a receiver rejected this type, each skip would add another event that it rejects.
      const isUnwanted = item.header.type === 'WEBHOOK_SKIPPED' && filter.types.size === 0;
      const isMatch = !isUnwanted && matches(filter, item.header);
      const event = isMatch && (await timeSlicer.run(() => fromLogEvent(site, logId, item)));
      if (!event || accepts?.(event) === false) {
        if (events.length === 0) start = at;
        continue;
      }
      bytes += Buffer.byteLength(JSON.stringify(event)) + 1;
      if (events.length > 0 && bytes >= maxBatchBytes) return result();
      end = at;
      if (events.push(event) >= maxEvents) return result();
    }
  }
  return result();
}
