import fc from 'fast-check';
import { expect, test } from 'vitest';
import { heapBytesOf } from '../../test/fakes/heap.js';
import { systemClock } from '../clock.js';
import { OldestFirst } from '../oldest-first.js';
import { CompressingMap } from './compressing-map.js';

function setUp<V>() {
  const time = { now: 0, step: 0 };
  const map = new CompressingMap<string, V>({ ...systemClock, monotonic: () => (time.now += time.step) });
  const rest = (ms = 30_000) => {
    time.now += ms;
    map.compressIdle();
  };
  return { map, rest, time };
}

type Table = Pick<OldestFirst<string, { count: number }>, 'get' | 'set' | 'delete' | 'oldest' | 'size'>;

const changes: readonly ((table: Table, key: string) => void)[] = [
  (table, key) => table.set(key, { count: 0 }),
  (table, key) => table.delete(key),
  (table) => table.delete(table.oldest?.key ?? ''),
  (table, key) => {
    const value = table.get(key);
    if (value !== undefined) value.count += 1;
  },
];

function emptied(table: Table): string[] {
  return Array.from({ length: table.size + 1 }, () => {
    const { key = '', value } = table.oldest ?? {};
    table.delete(key);
    return `${key} ${value?.count}`;
  });
}

test('it has the entries and the order of a map that compresses nothing, with what was changed in place', () => {
  const step = fc.record({
    change: fc.constantFrom(...changes),
    from: fc.nat(600),
    keys: fc.nat(600),
    restMs: fc.nat(40_000),
  });
  fc.assert(
    fc.property(fc.array(step, { minLength: 5 }), (steps) => {
      const { map, rest } = setUp<{ count: number }>();
      const model: Table = new OldestFirst();
      for (const { change, from, keys, restMs } of steps) {
        for (let key = from; key < from + keys; key++) {
          change(map, String(key));
          change(model, String(key));
        }
        rest(restMs);
      }
      expect(emptied(map)).toEqual(emptied(model));
    }),
  );
});

test('a value is left alone while it is used, and comes back as it was after that', () => {
  const { map, rest } = setUp<object>();
  const value = { fence: 2n ** 63n, reason: undefined, message: 'ü€\ud800', until: Number.POSITIVE_INFINITY };
  map.set('a', value);
  for (let times = 0; times < 3; times++) {
    rest(29_999);
    expect(map.get('a')).toBe(value);
  }
  rest();
  expect(map.get('a')).not.toBe(value);
  expect(map.get('a')).toEqual(value);
});

test('where compressing is slow, a part is left for the next time', () => {
  const { map, rest, time } = setUp<object>();
  const value = {};
  for (let key = 0; key < 1_000; key++) map.set(String(key), value);
  time.step = 10;
  rest();
  expect(['0', '999'].map((key) => map.get(key) === value)).toEqual([false, true]);
});

test('what nobody asks for takes less than half of the memory', { timeout: 30_000 }, () => {
  const bytesAfter = (restMs: number) =>
    heapBytesOf(() => {
      const { map, rest } = setUp<number[]>();
      for (let key = 0; key < 10_000; key++) map.set(String(key), new Array(40).fill(key));
      rest(restMs);
      return map;
    });
  expect(bytesAfter(30_000)).toBeLessThan(bytesAfter(0) / 2);
});
