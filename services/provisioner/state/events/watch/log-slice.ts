// Reads a contiguous slice of the event log and splits it into the batches and gaps that subscribers receive.

import type { EventLogReader, LogGap, LogItem } from '../../../model/log-reader.ts';
import { type EventFilter, matches, matchesAll } from './filter.ts';

/** The events of one message, in sequence order. */
export interface Batch {
  readonly kind: 'EVENTS';
  /** The sequence number of the last event. */
  readonly last: number;
  /** At least one serialised event. */
  readonly events: readonly Buffer[];
}

export type Part = Batch | LogGap;

/** A contiguous range of the log. */
export interface LogSlice {
  /** The last sequence number that the slice covers. */
  readonly last: number;
  /** In sequence order, covering every number in the range. */
  readonly items: readonly LogItem[];
  /** The items as messages, shared by all subscribers without a filter. */
  readonly parts: readonly Part[];
}

/** The events in one WatchEvents message. @limit store The others follow in further messages. */
export const maxBatchEvents = 256;

// gRPC clients accept 4 MiB by default.
/**
 * A WatchEvents message, a ListEvents page or a webhook request, unless it has a single event.
 * @limit store The other events follow in further messages, pages or requests.
 */
export const maxBatchBytes = 1 << 20;

/**
 * Reads at most one batch of the range (`after`, `last`]. If the range needs several batches and is not a multiple of
 * the batch size, the slice ends at such a multiple, so that lagging subscribers align and share cached slices.
 *
 * @returns undefined if there is nothing to read
 */
export async function readSlice(
  log: EventLogReader,
  after: number,
  last: number,
): Promise<LogSlice | undefined> {
  if (after >= last) return undefined;
  const rest = last - after;
  const isWhole = rest <= maxBatchEvents || rest % maxBatchEvents === 0;
  const max = isWhole ? maxBatchEvents : maxBatchEvents - (after % maxBatchEvents);
  const items = await readItems(log, after, Math.min(rest, max));
  const end = items.at(-1);
  if (end === undefined) return undefined;
  return { last: lastOf(end), items, parts: partsOf(items, () => true) };
}

/** Returns the parts of a slice that match a filter. Gaps always match, because their events are unknown. */
export function filterSlice(slice: LogSlice, filter: EventFilter): readonly Part[] {
  if (matchesAll(filter)) return slice.parts;
  return partsOf(slice.items, (item) => matches(filter, item.header));
}

/** Reads contiguous items, starting directly after `after`. Events removed by retention become a gap. */
export async function readItems(log: EventLogReader, after: number, max: number): Promise<LogItem[]> {
  const items: LogItem[] = [];
  let at = after;
  for (const item of await log.read(after, max)) {
    const first = item.kind === 'GAP' ? item.first : item.sequence;
    const last = lastOf(item);
    if (last <= at) continue;
    if (first > at + 1) items.push({ kind: 'GAP', first: at + 1, last: first - 1, reason: 'RETENTION' });
    items.push(first <= at && item.kind === 'GAP' ? { ...item, first: at + 1 } : item);
    at = last;
  }
  return items;
}

/** Returns the last sequence number that an item covers. */
export function lastOf(item: LogItem): number {
  return item.kind === 'GAP' ? item.last : item.sequence;
}

function partsOf(
  items: readonly LogItem[],
  wanted: (item: LogItem & { readonly kind: 'EVENT' }) => boolean,
): Part[] {
  const parts: Part[] = [];
  let events: Buffer[] = [];
  let bytes = 0;
  let last = 0;
  const close = () => {
    if (events.length > 0) parts.push({ kind: 'EVENTS', last, events });
    events = [];
    bytes = 0;
  };
  for (const item of items) {
    if (item.kind === 'GAP') {
      close();
      parts.push(item);
    } else if (wanted(item)) {
      if (bytes + item.bytes.length > maxBatchBytes) close();
      events.push(item.bytes);
      bytes += item.bytes.length;
      last = item.sequence;
    }
  }
  close();
  return parts;
}
