import { expect, test, vi } from 'vitest';
import { nodeRecord } from '../../../../../test/support/node-records.ts';
import { cursorOf, type RecordOrder } from '../../../model/node-order.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import { firstInOrder, RecordPager } from './record-order.ts';

function listing(order: RecordOrder, matches = (_: NodeRecord) => true) {
  const stored = new Map<string, NodeRecord>();
  const put = (name: string, version: string) => stored.set(name, nodeRecord(name, { version }));
  for (let at = 0; at < 100; at += 1) put(`n${at}`, at % 7 === 0 ? '' : `v${at % 7}`);
  const records = { all: vi.fn(() => stored.values()), get: vi.fn((name: string) => stored.get(name)) };
  const pager = new RecordPager();
  const after = (last?: NodeRecord) =>
    pager.page(records, {}, { order, after: last && cursorOf(last, order.key), limit: 5 }, matches);
  const rest = (last?: NodeRecord): NodeRecord[] => {
    const page = after(last);
    return page.length < 5 ? page : [...page, ...rest(page.at(-1))];
  };
  return { stored, put, records, after, rest };
}

test.each<RecordOrder>([
  { key: 'identity', descending: false },
  { key: 'version', descending: true },
])('pages by $key without a pass for each page', (order) => {
  const matches = ({ version }: NodeRecord) => version !== 'v3';
  const { stored, records, rest } = listing(order, matches);
  expect(rest()).toEqual(firstInOrder(stored.values(), { order, limit: 100 }, matches));
  expect(records.all).toHaveBeenCalledTimes(2);
  expect(records.get.mock.calls.length).toBeLessThan(100);
});

test('lists a record once if its value changes between pages, and omits a deleted one', () => {
  const { stored, put, after, rest } = listing({ key: 'version', descending: false });
  const second = after(after().at(-1));
  put('n5', 'v0');
  stored.delete('n6');
  const names = rest(second.at(-1)).map(({ identity }) => identity);
  expect(names).toHaveLength(89);
  expect(names).toContain('n5');
});

test('shows a new record on a repeated page, and in the next listing', () => {
  const { put, after, rest } = listing({ key: 'identity', descending: false });
  const last = after().at(-1);
  after(last);
  put('n12a', '');
  expect(after(last)[0]?.identity).toBe('n12a');
  expect(rest()).toHaveLength(101);
});

test('lists no earlier version of a record that does not match', () => {
  const { put, after, rest } = listing(
    { key: 'version', descending: false },
    ({ version }) => version !== 'v6',
  );
  const second = after(after().at(-1));
  put('n6', 'v5');
  expect(rest(second.at(-1)).map(({ version }) => version)).not.toContain('v6');
});
