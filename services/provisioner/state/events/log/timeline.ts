// Reads one node's events in either direction. Gaps are included, because the missing events may concern that node.

import type { LogItem, ReadRange } from '../../../model/log-reader.ts';
import type { LogStore } from '../../store/log-store.ts';
import { firstOf, lastOf } from '../../store/record.ts';

type TimelineStore = Pick<LogStore, 'numbers' | 'record'>;

/** The sequence numbers that readers may see: from the oldest retained to the last committed. */
export interface VisibleRange {
  readonly first: number;
  readonly last: number;
}

export function readTimeline(
  store: TimelineStore,
  identity: string,
  range: ReadRange,
  visible: VisibleRange,
): LogItem[] {
  return range.order === 'OLDEST_FIRST'
    ? forward(store, identity, range, visible)
    : backward(store, identity, range, visible);
}

function forward(
  store: TimelineStore,
  identity: string,
  { at, max }: ReadRange,
  { first, last }: VisibleRange,
): LogItem[] {
  const from = Math.max(at + 1, first);
  const span = { from, max, order: 'OLDEST_FIRST' } as const;
  const numbers = [
    ...store.numbers(gapIdentity, { from: from - 1, max: 1, order: 'NEWEST_FIRST' }),
    ...[...store.numbers(gapIdentity, span), ...store.numbers(identity, span)].sort(
      (one, other) => one - other,
    ),
  ];
  const items = itemsAt(store, numbers)
    .filter((item) => lastOf(item) >= from && firstOf(item) <= last)
    .map((item) => (item.kind === 'GAP' ? { ...item, first: Math.max(item.first, from) } : item));
  const removed = { kind: 'GAP', first: at + 1, last: first - 1, reason: 'RETENTION' } as const;
  return (from > at + 1 ? [removed, ...items] : items).slice(0, max);
}

function backward(
  store: TimelineStore,
  identity: string,
  { at, max }: ReadRange,
  { first, last }: VisibleRange,
): LogItem[] {
  const from = Math.min(at, last);
  const span = { from, max, order: 'NEWEST_FIRST' } as const;
  const numbers = [...store.numbers(gapIdentity, span), ...store.numbers(identity, span)];
  return itemsAt(
    store,
    numbers.sort((one, other) => other - one),
  )
    .filter((item) => lastOf(item) >= first)
    .map((item) => (item.kind === 'GAP' ? { ...item, last: Math.min(item.last, from) } : item))
    .slice(0, max);
}

/** The store indexes gaps under the empty identity. */
const gapIdentity = '';

function itemsAt(store: TimelineStore, numbers: readonly number[]): LogItem[] {
  return numbers.flatMap((number) => store.record(number)?.item ?? []);
}
