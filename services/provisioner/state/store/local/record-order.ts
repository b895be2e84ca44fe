// Selects pages of sorted node records in memory.

import { LRUCache } from 'lru-cache';
import { cursorOf, type RecordOrder, type SortCursor } from '../../../model/node-order.ts';
import type { NodeRecord, RecordOf } from '../../../model/node-record.ts';

export interface Page {
  readonly order: RecordOrder;
  readonly after?: SortCursor | undefined;
  readonly limit: number;
}

export interface PagedRecords {
  all(): Iterable<NodeRecord>;
  readonly get: RecordOf;
}

type Matcher = (record: NodeRecord) => boolean;

interface Listing {
  /** The furthest cursor that was requested. */
  after: SortCursor | undefined;
  /** The records as of the second page. All before `position` precede the cursor. */
  sorted?: readonly NodeRecord[];
  position: number;
}

/**
 * The lists of node records whose order is cached between pages, for the embedded store and separately for the filters
 * that owners evaluate.
 * @limit runs The next page sorts the records again.
 */
const maxListings = 16;
/**
 * The time for which the order of a list of node records is cached.
 * @limit runs The next page sorts the records again.
 */
const listingTtlMs = 60_000;

/** Sorts the records once for a listing of several pages, so that each further page reads only its own part. */
export class RecordPager {
  readonly #listings = new LRUCache<string, Listing>({
    max: maxListings,
    ttl: listingTtlMs,
    ttlAutopurge: true,
  });

  /**
   * Returns the next matching records. A record that is created or starts to match after the second page can be missing.
   *
   * @param scope JSON data that identifies the records and the filter
   */
  page(records: PagedRecords, scope: unknown, page: Page, matches: Matcher): NodeRecord[] {
    const { order, after, limit } = page;
    const key = JSON.stringify([scope, order]);
    const listing = this.#listings.get(key);
    if (listing === undefined || after === undefined) {
      this.#listings.set(key, { after, position: 0 });
      return firstInOrder(records.all(), page, matches);
    }
    const compare = comparatorOf(order);
    const start = comparable(after);
    // A view that refreshes one page needs the current order.
    if (listing.after !== undefined && compare(start, comparable(listing.after)) <= 0)
      return firstInOrder(records.all(), page, matches);
    listing.after = after;
    listing.sorted ??= firstInOrder(records.all(), { ...page, limit: Infinity });
    const found: NodeRecord[] = [];
    for (let at = listing.position; found.length < limit; at += 1) {
      const sorted = listing.sorted[at];
      if (sorted === undefined) break;
      const cursor = cursorOf(sorted, order.key);
      if (compare(comparable(cursor), start) <= 0) {
        listing.position = at + 1;
        continue;
      }
      const latest = records.get(sorted.identity);
      if (latest === undefined || !matches(latest)) continue;
      // The next cursor comes from a listed record, so a record must keep the value by which it was sorted.
      if (cursorOf(latest, order.key).value === cursor.value) found.push(latest);
      else if (matches(sorted)) found.push(sorted);
    }
    return found;
  }
}

/**
 * Returns the first `limit` records after the cursor. It takes one pass, and keeps at most twice that many.
 *
 * @param matches is called only for the records that could be among the first
 */
export function firstInOrder(
  records: Iterable<NodeRecord>,
  { order, after, limit }: Page,
  matches: Matcher = () => true,
): NodeRecord[] {
  const compare = comparatorOf(order);
  const start = after && comparable(after);
  let kept: { readonly cursor: SortCursor; readonly record: NodeRecord }[] = [];
  const best = () => kept.sort((a, b) => compare(a.cursor, b.cursor)).slice(0, limit);
  let end: SortCursor | undefined;
  for (const record of records) {
    const cursor = comparable(cursorOf(record, order.key));
    if ((start && compare(cursor, start) <= 0) || (end && compare(cursor, end) > 0)) continue;
    if (!matches(record) || kept.push({ cursor, record }) < 2 * limit) continue;
    kept = best();
    end = kept.at(-1)?.cursor;
  }
  return best().map(({ record }) => record);
}

function comparatorOf({ descending }: RecordOrder): (a: SortCursor, b: SortCursor) => number {
  return (a, b) => {
    if (a.value === b.value) return Number(a.identity > b.identity) - Number(a.identity < b.identity);
    if (a.value === null || b.value === null) return a.value === null ? 1 : -1;
    return a.value < b.value === descending ? 1 : -1;
  };
}

/** Gives text one character for each UTF-8 byte, because the order of UTF-16 differs from PostgreSQL's. */
function comparable(cursor: SortCursor): SortCursor {
  const { value, identity } = cursor;
  const isWide = typeof value === 'string' && /[^ -~]/.test(value);
  return isWide ? { value: Buffer.from(value).toString('latin1'), identity } : cursor;
}
