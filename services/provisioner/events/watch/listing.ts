// Pages of the log, in either direction. A page looks at a bounded number of events, whatever its filter lets
// through, so that one that matches hardly anything has few events, or none, and yet is not the last.

import type { TimeSlicer } from '../../../../shared/async/time-slicer.js';
import type { EventLogReader, LogItem, Order } from '../../model/log-reader.js';
import { type EventFilter, matches } from './filter.js';
import { type Gap, lastOf, maxBatchBytes, maxBatchEvents, readItems } from './log-slice.js';

/** Where a page begins. */
export interface Cursor {
  readonly order: Order;
  /** Oldest first: number of the event after which it goes on. Newest first: that of the next to look at. */
  readonly at: number;
  /** Number of the oldest event when the listing began: what is removed under way is told to be missing. */
  readonly oldest: number;
}

export interface Page {
  /** Serialised, in the order asked for. */
  readonly events: readonly Buffer[];
  readonly gaps: readonly Gap[];
  /** Where the next page begins; undefined after the last. */
  readonly next: Cursor | undefined;
}

export interface ListingOptions {
  readonly log: EventLogReader;
  readonly turns: TimeSlicer;
  readonly filter: EventFilter;
  readonly cursor: Cursor;
  /** The most events on the page. */
  readonly size: number;
  readonly signal: AbortSignal;
}

/** The most events that one page looks at. */
export const maxScanned = 10_000;

/** Where a listing of all that the log has begins. */
export function firstCursor({ first, last }: EventLogReader, order: Order): Cursor {
  const oldest = Math.max(first, 1);
  return { order, oldest, at: order === 'OLDEST_FIRST' ? oldest - 1 : last };
}

/** @throws the signal's reason; what reading the log throws */
export async function list(options: ListingOptions): Promise<Page> {
  const page = new PageBuilder(options);
  return options.cursor.order === 'OLDEST_FIRST' ? forward(options, page) : backward(options, page);
}

async function forward(
  { log, turns, filter, cursor, signal }: ListingOptions,
  page: PageBuilder,
): Promise<Page> {
  let { at } = cursor;
  while (at < log.last) {
    if (page.scanLimitReached) return page.build({ ...cursor, at });
    const items = await turns.run(() => {
      signal.throwIfAborted();
      return itemsAfter(log, filter, at);
    });
    if (items.length === 0) break;
    for (const item of items) {
      if (!page.add(item)) return page.build({ ...cursor, at });
      at = lastOf(item);
    }
  }
  return page.build(undefined);
}

async function backward(
  { log, turns, filter, cursor, signal }: ListingOptions,
  page: PageBuilder,
): Promise<Page> {
  let { at } = cursor;
  while (at >= Math.max(log.first, 1)) {
    if (page.scanLimitReached) return page.build({ ...cursor, at });
    const items = await turns.run(() => {
      signal.throwIfAborted();
      return itemsBefore(log, filter, at);
    });
    if (items.length === 0) break;
    for (const item of items) {
      if (!page.add(item)) return page.build({ ...cursor, at });
      at = firstOf(item) - 1;
    }
  }
  const removed = Math.min(at, log.first - 1);
  if (removed >= cursor.oldest)
    page.add({ kind: 'GAP', first: cursor.oldest, last: removed, reason: 'RETENTION' });
  return page.build(undefined);
}

/** Items, oldest first, that follow a place: where one node is asked about, its own and gaps. */
function itemsAfter(log: EventLogReader, { identity }: EventFilter, at: number): LogItem[] {
  if (identity === '') return readItems(log, at, maxBatchEvents);
  return log.readOf(identity, { order: 'OLDEST_FIRST', at, max: maxBatchEvents });
}

/** Items, newest first, of which the first one ends at a place, or before it where one node is asked about. */
function itemsBefore(log: EventLogReader, { identity }: EventFilter, at: number): LogItem[] {
  if (identity !== '') return log.readOf(identity, { order: 'NEWEST_FIRST', at, max: maxBatchEvents });
  const items: LogItem[] = [];
  let after = Math.max(at - maxBatchEvents, log.first - 1, 0);
  while (after < at) {
    const more = readItems(log, after, maxBatchEvents).filter((item) => firstOf(item) <= at);
    const end = more.at(-1);
    if (end === undefined) break;
    items.push(...more.map((item) => (item.kind === 'GAP' && item.last > at ? { ...item, last: at } : item)));
    after = lastOf(end);
  }
  return items.reverse();
}

function firstOf(item: LogItem): number {
  return item.kind === 'GAP' ? item.first : item.sequence;
}

/** A page while it fills. */
class PageBuilder {
  readonly #filter: EventFilter;
  readonly #size: number;
  readonly #events: Buffer[] = [];
  readonly #gaps: Gap[] = [];
  #bytes = 0;
  #scanned = 0;

  constructor({ filter, size }: ListingOptions) {
    this.#filter = filter;
    this.#size = size;
  }

  get scanLimitReached(): boolean {
    return this.#scanned >= maxScanned;
  }

  /** @returns false where the page is full and does not take it */
  add(item: LogItem): boolean {
    this.#scanned += 1;
    if (item.kind === 'GAP') {
      this.#addGap(item);
      return true;
    }
    if (!matches(this.#filter, item.header)) return true;
    const { bytes } = item;
    if (this.#events.length >= this.#size) return false;
    if (this.#events.length > 0 && this.#bytes + bytes.length > maxBatchBytes) return false;
    this.#events.push(bytes);
    this.#bytes += bytes.length;
    return true;
  }

  build(next: Cursor | undefined): Page {
    return { events: this.#events, gaps: this.#gaps, next };
  }

  /** One that was read in pieces is put together again. */
  #addGap(gap: Gap): void {
    const before = this.#gaps.at(-1);
    const joins = before?.reason === gap.reason && touches(before, gap);
    if (!joins) {
      this.#gaps.push(gap);
      return;
    }
    const first = Math.min(before.first, gap.first);
    const last = Math.max(before.last, gap.last);
    this.#gaps[this.#gaps.length - 1] = { ...gap, first, last };
  }
}

function touches(one: Gap, other: Gap): boolean {
  return one.last + 1 === other.first || other.last + 1 === one.first;
}
