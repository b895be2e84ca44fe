// Selects one page of sorted node records in memory.

import { cursorOf, type RecordOrder, type SortCursor } from '../../model/node-order.js';
import type { NodeRecord } from '../../model/node-record.js';

/**
 * Returns the first `limit` records after the cursor. It takes one pass, and keeps at most twice that many.
 *
 * @param matches is called only for the records that could be among the first
 */
export function firstInOrder(
  records: Iterable<NodeRecord>,
  { key, descending }: RecordOrder,
  after: SortCursor | undefined,
  limit: number,
  matches: (record: NodeRecord) => boolean = () => true,
): NodeRecord[] {
  const compare = (a: SortCursor, b: SortCursor): number => {
    if (a.value === b.value) return Number(a.identity > b.identity) - Number(a.identity < b.identity);
    if (a.value === null || b.value === null) return a.value === null ? 1 : -1;
    return a.value < b.value === descending ? 1 : -1;
  };
  const start = after && comparable(after);
  let kept: { readonly cursor: SortCursor; readonly record: NodeRecord }[] = [];
  const best = () => kept.sort((a, b) => compare(a.cursor, b.cursor)).slice(0, limit);
  let end: SortCursor | undefined;
  for (const record of records) {
    const cursor = comparable(cursorOf(record, key));
    if ((start && compare(cursor, start) <= 0) || (end && compare(cursor, end) > 0)) continue;
    if (!matches(record) || kept.push({ cursor, record }) < 2 * limit) continue;
    kept = best();
    end = kept.at(-1)?.cursor;
  }
  return best().map(({ record }) => record);
}

/** Gives text one character for each UTF-8 byte, because the order of UTF-16 differs from PostgreSQL's. */
function comparable(cursor: SortCursor): SortCursor {
  const { value, identity } = cursor;
  const isWide = typeof value === 'string' && /[^ -~]/.test(value);
  return isWide ? { value: Buffer.from(value).toString('latin1'), identity } : cursor;
}
