// Reads the events and gaps after a sequence number. Events that retention has removed are returned as a gap.

import type { LogItem } from '../../../model/log-reader.ts';
import type { LogStore } from '../../store/log-store.ts';
import { firstOf } from '../../store/record.ts';

export interface ItemRange {
  /** Reading starts after this sequence number. */
  readonly after: number;
  readonly max: number;
  /** The oldest retained sequence number. */
  readonly first: number;
  /** The last committed sequence number. */
  readonly last: number;
}

export function readItems(store: Pick<LogStore, 'read'>, { after, max, first, last }: ItemRange): LogItem[] {
  if (after >= last || max < 1) return [];
  const items = store
    .read(Math.max(after + 1, first), max)
    .map(({ item }) => item)
    .filter((item) => firstOf(item) <= last);
  const [oldest] = items;
  const next = oldest === undefined ? last + 1 : firstOf(oldest);
  if (next <= after + 1) return items;
  return [{ kind: 'GAP', first: after + 1, last: next - 1, reason: 'RETENTION' } as const, ...items].slice(
    0,
    max,
  );
}
