// Pages through the event log in either direction. Each page scans a bounded number of events, so with a selective
// filter a page can be short or empty without being the last.

import type { TimeSlicer } from '../../../../../shared/async/time-slicer.ts';
import type { EventLogReader, LogGap, LogItem, Order } from '../../../model/log-reader.ts';
import { type EventFilter, matches } from './filter.ts';
import { lastOf, maxBatchBytes, maxBatchEvents, readItems } from './log-slice.ts';

/** The start of a page. */
export interface Cursor {
  readonly order: Order;
  /** For OLDEST_FIRST, the sequence number to continue after. For NEWEST_FIRST, the next one to read. */
  readonly at: number;
  /** The oldest sequence number when the listing began. Events removed since then are reported as a gap. */
  readonly oldest: number;
}

export interface Page {
  /** Serialised events, in the requested order. */
  readonly events: readonly Buffer[];
  readonly gaps: readonly LogGap[];
  /** The cursor of the next page; undefined on the last page. */
  readonly next: Cursor | undefined;
}

export interface ListingOptions {
  readonly log: EventLogReader;
  readonly timeSlicer: TimeSlicer;
  readonly filter: EventFilter;
  readonly cursor: Cursor;
  /** The maximum number of events on the page. */
  readonly size: number;
  readonly signal: AbortSignal;
}

/** The maximum number of events scanned for one page. */
export const maxScanned = 10_000;

/** Returns the cursor of the first page of the whole log. */
export function firstCursor({ first, last }: EventLogReader, order: Order): Cursor {
  const oldest = Math.max(first, 1);
  return { order, oldest, at: order === 'OLDEST_FIRST' ? oldest - 1 : last };
}

/** Reads one page. Rejects with the signal's reason if it is aborted, or with the error of a failed read. */
export async function list(options: ListingOptions): Promise<Page> {
  const page = new PageBuilder(options);
  return options.cursor.order === 'OLDEST_FIRST' ? forward(options, page) : backward(options, page);
}

async function forward(
  { log, timeSlicer, filter, cursor, signal }: ListingOptions,
  page: PageBuilder,
): Promise<Page> {
  let { at } = cursor;
  while (at < log.last) {
    if (page.scanLimitReached) return page.build({ ...cursor, at });
    const items = await timeSlicer.run(() => {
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
  { log, timeSlicer, filter, cursor, signal }: ListingOptions,
  page: PageBuilder,
): Promise<Page> {
  let { at } = cursor;
  while (at >= Math.max(log.first, 1)) {
    if (page.scanLimitReached) return page.build({ ...cursor, at });
    const items = await timeSlicer.run(() => {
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

/** Returns the items after `at`, oldest first. With an identity filter, only that node's events and the gaps. */
function itemsAfter(log: EventLogReader, { identity }: EventFilter, at: number): Promise<LogItem[]> {
  if (identity === '') return readItems(log, at, maxBatchEvents);
  return log.readOf(identity, { order: 'OLDEST_FIRST', at, max: maxBatchEvents });
}

/** Returns the items up to `at`, newest first. With an identity filter, only that node's events and the gaps. */
async function itemsBefore(log: EventLogReader, { identity }: EventFilter, at: number): Promise<LogItem[]> {
  if (identity !== '') return log.readOf(identity, { order: 'NEWEST_FIRST', at, max: maxBatchEvents });
  const items: LogItem[] = [];
  let after = Math.max(at - maxBatchEvents, log.first - 1, 0);
  while (after < at) {
    const more = (await readItems(log, after, maxBatchEvents)).filter((item) => firstOf(item) <= at);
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

class PageBuilder {
  readonly #filter: EventFilter;
  readonly #size: number;
  readonly #events: Buffer[] = [];
  readonly #gaps: LogGap[] = [];
  #bytes = 0;
  #scanned = 0;

  constructor({ filter, size }: ListingOptions) {
    this.#filter = filter;
    this.#size = size;
  }

  get scanLimitReached(): boolean {
    return this.#scanned >= maxScanned;
  }

  /** Adds a gap or a matching event. Returns false if the page is full. */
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

  /** Merges adjacent gaps, because one gap can span several reads. */
  #addGap(gap: LogGap): void {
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

function touches(one: LogGap, other: LogGap): boolean {
  return one.last + 1 === other.first || other.last + 1 === one.first;
}
