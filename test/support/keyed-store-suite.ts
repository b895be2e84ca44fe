// The conformance suite that every KeyedStore must pass.

import { describe, expect, it, onTestFinished } from 'vitest';
import { allPartitions, partitionOf } from '../../services/provisioner/model/partition.ts';
import type { KeyedStore, PutResult } from '../../services/provisioner/state/store/keyed-store.ts';

/** Creates empty storage for one test, and returns a function that opens a store on it. The suite closes the stores. */
type KeyedStorage = () => Promise<() => Promise<KeyedStore<string>>>;

export const absent = { ifVersion: null };
export const awkwardValue = {
  'nul\0': ['\0', '\ud800', '\udfff x', '\u{1F600}\u2028\n\r', `'"\\`, 1.5, null],
};

/** Returns the options that create an entry and spend the counter `token`. */
export function claim(limit: number) {
  return { ...absent, spend: { counter: 'token', limit } };
}

/** Returns the version of a put that must succeed. */
export async function stored(put: Promise<PutResult>): Promise<string> {
  const result = await put;
  if (result.status !== 'OK') throw new Error(`the put returned ${result.status}`);
  return result.version;
}

function keysOf(entries: readonly { key: string }[]): string[] {
  return entries.map(({ key }) => key);
}

/** @param kind `shared` storage can be open several times at once, and `volatile` storage cannot be reopened */
export function describeKeyedStore(
  name: string,
  kind: 'volatile' | 'exclusive' | 'shared',
  createStorage: KeyedStorage,
): void {
  async function setUp() {
    const openStore = await createStorage();
    const open = async () => {
      const opened = await openStore();
      onTestFinished(() => opened.close());
      return opened;
    };
    const store = await open();
    const clients = kind === 'shared' ? [store, await open(), await open()] : [store];
    const concurrently = <T>(
      length: number,
      call: (client: KeyedStore<string>, index: number) => Promise<T>,
    ) =>
      Promise.all(
        Array.from({ length }, (_, index) => call(clients[index % clients.length] ?? store, index)),
      );
    return { store, open, concurrently };
  }

  describe(`the keyed store in ${name}`, () => {
    it('writes and deletes only at the expected version, and never repeats a version', async () => {
      const { store } = await setUp();
      expect(await store.put('s', 'k', 0, { ifVersion: 'other' })).toEqual({ status: 'CONFLICT' });
      const first = await stored(store.put('s', 'k', 1, absent));
      const second = await stored(store.put('s', 'k', 1, { ifVersion: first }));
      for (const ifVersion of [null, first, '', '\0'])
        expect(await store.put('s', 'k', 2, { ifVersion })).toEqual({ status: 'CONFLICT' });
      expect(await store.delete('s', 'k', first)).toBe('CONFLICT');
      expect(await store.get('s', 'k')).toEqual({ key: 'k', value: 1, version: second });
      expect([await store.delete('s', 'k', second), await store.delete('s', 'k', second)]).toEqual([
        'OK',
        'CONFLICT',
      ]);
      expect([await store.get('s', 'k'), await store.count('s')]).toEqual([undefined, 0]);
      expect([first, second]).not.toContain(await stored(store.put('s', 'k', 1, absent)));
    });

    it('lists in byte order, loads by partition, and keeps spaces apart', async () => {
      const { store } = await setUp();
      const keys = ['A', 'a', 'a-1', 'a.1', 'a_1', 'b', 'é', '\ufffd', '\u{1F600}'];
      for (const key of keys.toReversed()) await store.put('s', key, key, absent);
      await stored(store.put('other', 'a', null, absent));
      expect(keysOf(await store.list('s', '', 100))).toEqual(keys);
      for (const after of ['a', 'a\0z', 'a,'])
        expect(keysOf(await store.list('s', after, 2))).toEqual(['a-1', 'a.1']);
      expect([await store.list('s', '', 0), await store.list('none', '', 1)]).toEqual([[], []]);
      expect(keysOf(await store.load('s', allPartitions)).sort()).toEqual(keys.toSorted());
      expect(await store.load('s', [partitionOf('a')])).toEqual([await store.get('s', 'a')]);
      expect(await store.load('s', [])).toEqual([]);
      expect([await store.count('s'), await store.count('other')]).toEqual([9, 1]);
      for (const key of ['a\0', '\ud800']) expect(await store.get('s', key)).toBeUndefined();
    });

    it('returns a copy of any JSON value', async () => {
      const { store } = await setUp();
      const value = structuredClone(awkwardValue);
      const put = store.put('s', 'k', value, absent);
      value['nul\0'].pop();
      await put;
      Object.assign((await store.get('s', 'k'))?.value ?? {}, { changed: true });
      expect((await store.get('s', 'k'))?.value).toEqual(awkwardValue);
    });

    it('accepts names and values up to their limits, and rejects others', async () => {
      const { store } = await setUp();
      const [longest, largest] = ['é'.repeat(512), 'x'.repeat(256 * 1_024 - 2)];
      for (const bad of ['', `${longest}x`, 'a\0', '\ud800']) {
        await expect(store.put('s', bad, 1, absent)).rejects.toThrow(RangeError);
        await expect(store.put(bad, 'k', 1, absent)).rejects.toThrow(RangeError);
        await expect(
          store.put('s', 'k', 1, { ...absent, spend: { counter: bad, limit: 1 } }),
        ).rejects.toThrow(RangeError);
      }
      for (const bad of [undefined, `${largest}x`])
        await expect(store.put('s', 'k', bad, absent)).rejects.toThrow(RangeError);
      await expect(store.put('s', 'k', 1, claim(Number.NaN))).rejects.toThrow(RangeError);
      await stored(store.put(longest, longest, largest, claim(Number.MAX_SAFE_INTEGER)));
      expect([(await store.get(longest, longest))?.value, await store.count('s')]).toEqual([largest, 0]);
    });

    it('reports CONFLICT before EXHAUSTED, and changes nothing for either', async () => {
      const { store } = await setUp();
      expect(await store.put('s', 'k', 0, claim(0))).toEqual({ status: 'EXHAUSTED' });
      const version = await stored(store.put('s', 'k', 1, claim(1)));
      for (const limit of [1, 2])
        expect(await store.put('s', 'k', 2, claim(limit))).toEqual({ status: 'CONFLICT' });
      expect(await store.put('s', 'k', 2, { ...claim(1), ifVersion: version })).toEqual({
        status: 'EXHAUSTED',
      });
      expect(await store.list('s', '', 10)).toEqual([{ key: 'k', value: 1, version }]);
      await store.delete('s', 'k', version);
      expect([await store.used('token'), await store.used('other')]).toEqual([1, 0]);
    });

    it('deletes a counter with an entry, unless there is a conflict', async () => {
      const { store } = await setUp();
      const version = await stored(store.put('s', 'k', 1, claim(1)));
      expect([await store.delete('s', 'k', 'other', 'token'), await store.used('token')]).toEqual([
        'CONFLICT',
        1,
      ]);
      expect([await store.delete('s', 'k', version, 'token'), await store.used('token')]).toEqual(['OK', 0]);
      await stored(store.put('s', 'k', 1, claim(1)));
    });

    it('grants five of 100 concurrent claims of a five-use counter', async () => {
      const { store, concurrently } = await setUp();
      const results = await concurrently(100, (client, index) =>
        client.put('s', `n${index}`, index, claim(5)),
      );
      const winners = results.flatMap(({ status }, index) => (status === 'OK' ? [`n${index}`] : []));
      expect(results.filter(({ status }) => status === 'EXHAUSTED')).toHaveLength(95);
      expect(keysOf(await store.list('s', '', 100))).toEqual(winners.sort());
      expect([winners.length, await store.used('token')]).toEqual([5, 5]);
    });

    it('lets one of many concurrent writers create, replace or delete a key', async () => {
      const { store, concurrently } = await setUp();
      let ifVersion: string | null = null;
      for (const used of [1, 2]) {
        const options = { ...claim(100), ifVersion };
        const results: PutResult[] = await concurrently(30, (client, index) =>
          client.put('s', 'k', index, options),
        );
        const entry = await store.get('s', 'k');
        expect(results.filter(({ status }) => status === 'CONFLICT')).toHaveLength(29);
        expect(results[Number(entry?.value)]).toEqual({ status: 'OK', version: entry?.version });
        expect(await store.used('token')).toBe(used);
        ifVersion = entry?.version ?? null;
      }
      const deletions = await concurrently(30, (client) => client.delete('s', 'k', ifVersion ?? ''));
      expect(deletions.filter((status) => status === 'OK')).toHaveLength(1);
    });

    if (kind === 'volatile') return;
    it('keeps entries, versions, deletions and counters when it is reopened', async () => {
      const { store, open } = await setUp();
      const version = await stored(store.put('s', 'kept', awkwardValue, claim(2)));
      await store.delete('s', 'gone', await stored(store.put('s', 'gone', 1, claim(2))));
      await store.close();
      await expect(store.put('s', 'late', 1, absent)).rejects.toThrow();
      const reopened = await open();
      expect(await reopened.list('s', '', 10)).toEqual([{ key: 'kept', value: awkwardValue, version }]);
      expect(await reopened.put('s', 'new', 1, claim(2))).toEqual({ status: 'EXHAUSTED' });
      await stored(reopened.put('s', 'kept', 2, { ifVersion: version }));
    });
  });
}
