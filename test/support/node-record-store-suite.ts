// The conformance suite that every NodeRecordStore must pass.

import { describe, expect, it } from 'vitest';
import { cursorOf, type SortCursor, type SortKey } from '../../services/provisioner/model/node-order.ts';
import type { NodeFilter, NodeRecord } from '../../services/provisioner/model/node-record.ts';
import { allPartitions, partitionOf } from '../../services/provisioner/model/partition.ts';
import type { NodeRecordStore } from '../../services/provisioner/state/store/node-record-store.ts';
import { newRunId } from '../../shared/model/identity.ts';
import { boot, identity } from './node-events.ts';
import { checkedInRecord, nodeRecord } from './node-records.ts';

/** Creates empty storage for one test, and returns a function that opens a store on it. The suite closes the stores. */
export type NodeRecordStorage = () => Promise<() => Promise<NodeRecordStore>>;

const position = { logId: '0b1f6c1e-7c53-4b0a-9d55-3f2f0c6d8a11', sequence: 7 };

const fleet = [
  nodeRecord('db-1', { state: 'CONFIRMED', labels: { role: 'db', rack: 'r1' } }),
  nodeRecord('db-10', { state: 'FAILED', reason: 'HELPER_EXIT', labels: { role: 'db', rack: 'r2' } }),
  nodeRecord('db.1', { state: 'FAILED', reason: 'UNREACHABLE' }),
  nodeRecord('db0', { state: 'RUNNING', reason: 'UNREACHABLE', labels: { "it's": '%"\\' } }),
  nodeRecord('db_1', { state: 'FAILED', reason: 'UNREACHABLE', labels: { role: '' } }),
  nodeRecord('web', { state: 'CONFIRMED', labels: { role: 'web', rack: 'r1' } }),
];

const filters: readonly (readonly [NodeFilter, readonly string[]])[] = [
  [{}, ['db-1', 'db-10', 'db.1', 'db0', 'db_1', 'web']],
  [{ states: ['CONFIRMED', 'RUNNING'] }, ['db-1', 'db0', 'web']],
  [{ states: [] }, []],
  [{ reasons: ['UNREACHABLE'] }, ['db.1', 'db0', 'db_1']],
  [{ match: 'db?1' }, ['db-1', 'db.1', 'db_1']],
  [{ match: 'db_1' }, ['db_1']],
  [{ match: 'db.1' }, ['db.1']],
  [{ match: '*b*0' }, ['db-10', 'db0']],
  [{ match: 'web**' }, ['web']],
  [{ match: 'db[._]1' }, ['db.1', 'db_1']],
  [{ match: '[a-d]*[02-9]' }, ['db-10', 'db0']],
  [{ match: `${'*?'.repeat(126)}*` }, []],
  [{ match: 'db' }, []],
  [{ match: 'db%' }, []],
  [{ match: 'db\\' }, []],
  [{ labels: { rack: 'r1' } }, ['db-1', 'web']],
  [{ labels: { rack: 'r1', role: 'db' } }, ['db-1']],
  [{ labels: { role: '' } }, ['db_1']],
  [{ labels: { "it's": '%"\\' } }, ['db0']],
  [{ identities: ['web', 'absent', 'db0', 'web'] }, ['db0', 'web']],
  [{ identities: [] }, []],
  [{ states: ['FAILED'], reasons: ['UNREACHABLE'], match: '*1', labels: { role: '' } }, ['db_1']],
];

const unsorted = [
  nodeRecord('a', {
    state: 'REFUSED',
    reason: 'NODE_REFUSED',
    stateSince: 10,
    version: '\u{1F600}',
    address: 'b:1',
  }),
  nodeRecord('b-1', {
    state: 'FAILED',
    reason: 'UNREACHABLE',
    stateSince: 9,
    version: '\uFFFD',
    address: 'c:1',
    credentialExpiresAt: 100,
    profile: 'Web',
    callInFlight: { action: 'RESTART', by: '', runId: newRunId(), address: 'a:1', bootId: boot(1) },
  }),
  nodeRecord('b.1', {
    state: 'FAILED',
    stateSince: 10,
    version: '1"b',
    profile: 'db',
    credentialExpiresAt: 20,
  }),
  nodeRecord('b0', { state: 'DEFERRED', stateSince: 0, version: '1"a', profile: 'db', address: 'B:1' }),
  nodeRecord('c', { stateSince: 10, labels: { a: '', profile: 'a', version: '0', stateSince: 'x' } }),
];

/** The identities of `unsorted` in ascending and in descending order. */
const orders: readonly (readonly [SortKey, string, string])[] = [
  ['identity', 'a b-1 b.1 b0 c', 'c b0 b.1 b-1 a'],
  ['state', 'b0 b-1 b.1 a c', 'c a b-1 b.1 b0'],
  ['stateSince', 'b0 b-1 a b.1 c', 'a b.1 c b-1 b0'],
  ['reason', 'a b-1 b.1 b0 c', 'b-1 a b.1 b0 c'],
  ['profile', 'b-1 b.1 b0 a c', 'b.1 b0 b-1 a c'],
  ['credentialExpiresAt', 'b.1 b-1 a b0 c', 'b-1 b.1 a b0 c'],
  ['version', 'b0 b.1 b-1 a c', 'a b-1 b.1 b0 c'],
  ['address', 'b0 a b-1 b.1 c', 'b-1 a b0 b.1 c'],
];

/** Defines the suite for one implementation. */
export function describeNodeRecordStore(name: string, createStorage: NodeRecordStorage): void {
  it(`${name} keeps refused and deferred nodes apart`, async () => {
    const refused = nodeRecord('a', { state: 'REFUSED', reason: 'NODE_REFUSED' });
    const store = await (await createStorage())();
    try {
      const records = [refused, nodeRecord('b', { state: 'DEFERRED' })];
      await store.write({ records, position, partitions: allPartitions });
      expect(await store.list({ states: ['REFUSED'] }, '', 9)).toEqual([refused]);
      expect(await store.count({ states: ['REFUSED'] })).toEqual([
        { state: 'REFUSED', reason: 'NODE_REFUSED', count: 1 },
      ]);
      expect(await store.count({ states: ['DEFERRED'] })).toEqual([
        { state: 'DEFERRED', reason: '', count: 1 },
      ]);
    } finally {
      await store.close();
    }
  });

  /** Writes the records, runs `change`, and runs `check` on a newly opened store. */
  async function afterReopening(
    records: readonly NodeRecord[],
    check: (store: NodeRecordStore) => Promise<void>,
    change: (store: NodeRecordStore) => Promise<unknown> = async () => {},
  ): Promise<void> {
    const open = await createStorage();
    const first = await open();
    try {
      if (records.length > 0) await first.write({ records, position, partitions: allPartitions });
      await change(first);
    } finally {
      await first.close();
    }
    const second = await open();
    await check(second).finally(() => second.close());
  }

  describe(`${name} as a NodeRecordStore`, () => {
    it('starts without records or positions', () =>
      afterReopening([], async (store) => {
        expect(await store.load(allPartitions)).toEqual({ records: [], positions: new Map() });
        expect(await store.list({}, '', 10)).toEqual([]);
        expect(await store.count({})).toEqual([]);
      }));

    it('keeps every property of a record', () => {
      const runId = newRunId();
      const record = nodeRecord('a', {
        message: 'line 1\nline 2 \u001b[31m \'"\\ \u{1F600}',
        run: { runId, fence: '9223372036854775807', bootId: boot(1), startedAt: 1_900_000_000_123 },
        confirmed: { at: 5, runId },
        labels: { é: '<b>', constructor: 'x' },
      });
      return afterReopening([record], async (store) => {
        expect((await store.load(allPartitions)).records).toEqual([record]);
        expect(await store.list({}, '', 1)).toEqual([record]);
      });
    });

    it('deletes records, ignores an absent one, and takes a deleted name again', () => {
      const again = nodeRecord('web');
      return afterReopening(
        fleet,
        async (store) => {
          expect(await store.list({}, '', 10)).toEqual([...fleet.slice(1, -1), again]);
          expect((await store.load(allPartitions)).records).toHaveLength(fleet.length - 1);
        },
        async (store) => {
          const deleted = ['db-1', 'web', 'absent'].map(identity);
          await store.write({ records: [], deleted, position, partitions: allPartitions });
          expect(await store.count({ states: ['CONFIRMED'] })).toEqual([]);
          await store.write({ records: [again], position, partitions: allPartitions });
        },
      );
    });

    it('replaces a record, and moves the position of the given partitions only', () => {
      const changed = nodeRecord('db-10', { state: 'CONFIRMED', updatedAt: Date.UTC(2031, 0, 1) });
      const [own, other] = [partitionOf('db-10'), partitionOf('web')];
      const later = { ...position, sequence: 2 ** 40 };
      return afterReopening(
        fleet,
        async (store) => {
          expect(await store.load([own])).toEqual({ records: [changed], positions: new Map([[own, later]]) });
          expect((await store.load([other])).positions).toEqual(new Map([[other, position]]));
          expect(await store.list({ reasons: ['HELPER_EXIT'] }, '', 10)).toEqual([]);
          expect(await store.list({ labels: { rack: 'r2' } }, '', 10)).toEqual([]);
        },
        (store) => store.write({ records: [changed], position: later, partitions: [own] }),
      );
    });

    it('lists and counts the records that match a filter', () =>
      afterReopening(fleet.toReversed(), async (store) => {
        for (const [filter, expected] of filters) {
          const listed = (await store.list(filter, '', 10)).map(({ identity }) => identity);
          const total = (await store.count(filter)).reduce((sum, { count }) => sum + count, 0);
          expect({ filter, listed, total }).toEqual({ filter, listed: expected, total: expected.length });
          const reversed = await store.listSorted(
            filter,
            { key: 'identity', descending: true },
            undefined,
            10,
          );
          expect(reversed.map(({ identity }) => identity)).toEqual(expected.toReversed());
        }
      }));

    it('filters by expiry, without retired nodes and nodes that have no credentials', () => {
      const expiresBy = Date.UTC(2031, 0, 1);
      const records = [
        nodeRecord('expired', { credentialExpiresAt: 1 }),
        nodeRecord('just', { credentialExpiresAt: expiresBy, labels: { a: '', credentialExpiresAt: 'x' } }),
        nodeRecord('later', { credentialExpiresAt: expiresBy + 1 }),
        nodeRecord('none', { message: '{"a":1,"credentialExpiresAt":1}' }),
        nodeRecord('retired', { credentialExpiresAt: 1, state: 'SHUT_DOWN', reason: 'NODE_RETIRED' }),
      ];
      return afterReopening(records, async (store) => {
        expect((await store.list({ expiresBy }, '', 9)).map(({ identity }) => identity)).toEqual([
          'expired',
          'just',
        ]);
        expect(await store.count({ expiresBy, match: '*e*' })).toEqual([
          { state: 'WAITING', reason: '', count: 1 },
        ]);
      });
    });

    it('pages in byte order', () =>
      afterReopening(fleet, async (store) => {
        const page = async (filter: NodeFilter, after: string) =>
          (await store.list(filter, after, 2)).map(({ identity }) => identity);
        expect(await page({}, 'db-10')).toEqual(['db.1', 'db0']);
        expect(await page({}, 'db1')).toEqual(['db_1', 'web']);
        expect(await page({}, 'web')).toEqual([]);
        expect(await page({ identities: ['web', 'db0', 'db-1'] }, 'db-1')).toEqual(['db0', 'web']);
      }));

    it('sorts in both directions across pages, with ties by identity and missing values last', () =>
      afterReopening(unsorted, async (store) => {
        const names = async (key: SortKey, descending: boolean, limit: number) => {
          const listed: NodeRecord[] = [];
          let after: SortCursor | undefined;
          for (const _ of [...unsorted, 'end']) {
            listed.push(...(await store.listSorted({}, { key, descending }, after, limit)));
            after = listed.map((record) => cursorOf(record, key)).at(-1);
          }
          return listed.map(({ identity }) => identity).join(' ');
        };
        for (const [key, ...expected] of orders)
          for (const limit of [1, 2, 9])
            expect([await names(key, false, limit), await names(key, true, limit)], key).toEqual(expected);
      }));

    it('counts by state and reason', () =>
      afterReopening(fleet, async (store) => {
        const counts = (await store.count({})).map(
          ({ state, reason, count }) => `${state} ${reason} ${count}`,
        );
        expect(counts.sort()).toEqual([
          'CONFIRMED  2',
          'FAILED HELPER_EXIT 1',
          'FAILED UNREACHABLE 2',
          'RUNNING UNREACHABLE 1',
        ]);
      }));

    it('prunes unconfirmed records first, oldest first, in the given partitions only', () => {
      const confirmed = { at: 1, runId: newRunId() };
      const records = [
        nodeRecord('a', { updatedAt: 2, confirmed }),
        nodeRecord('b', { updatedAt: 1, confirmed }),
        nodeRecord('c', { updatedAt: 4 }),
        nodeRecord('d', { updatedAt: 3 }),
        nodeRecord('other', { updatedAt: 0 }),
      ];
      const partitions = ['a', 'b', 'c', 'd'].map(partitionOf);
      return afterReopening(
        records,
        async (store) => {
          expect((await store.list({}, '', 10)).map(({ identity }) => identity)).toEqual(['a', 'other']);
        },
        async (store) => {
          expect(await store.prune(partitions, 4)).toEqual([]);
          expect(await store.prune(partitions, 3)).toEqual(['d']);
          expect((await store.prune(partitions, 1)).sort()).toEqual(['b', 'c']);
        },
      );
    });

    it('returns touched records whole, even one that it lacked', () => {
      const silent = (ms: number) => nodeRecord('b', { updatedAt: ms, silence: { ms, logId: 'log' } });
      const touched = [checkedInRecord('a', 1_900_000_000_123), silent(2), checkedInRecord('c', 2)];
      return afterReopening(
        [checkedInRecord('a', 1), silent(1)],
        async (store) => {
          expect(new Set((await store.load(allPartitions)).records)).toEqual(new Set(touched));
          expect(await store.list({}, '', 9)).toEqual(touched);
          expect(await store.listSorted({}, { key: 'identity', descending: false }, undefined, 9)).toEqual(
            touched,
          );
        },
        async (store) => {
          await store.write({ records: [], touched: [checkedInRecord('a', 2)], position, partitions: [] });
          await store.write({ records: [], touched, position, partitions: [] });
        },
      );
    });

    it('drops the activity of a record that is replaced or deleted, even if the clock went back', () => {
      const records = [checkedInRecord('a', 1), checkedInRecord('b', 1)];
      const touched = [checkedInRecord('a', 9), checkedInRecord('b', 9)];
      return afterReopening(
        records,
        async (store) => expect(await store.list({}, '', 9)).toEqual(records),
        async (store) => {
          await store.write({ records: [], touched, position, partitions: [] });
          await store.write({ records: [], deleted: [identity('b')], position, partitions: [] });
          await store.write({ records, position, partitions: [] });
        },
      );
    });

    it('prunes a silent node before an older one that checks in', () =>
      afterReopening(
        [checkedInRecord('live', 1), checkedInRecord('silent', 2)],
        async (store) => expect(await store.prune(allPartitions, 1)).toEqual(['silent']),
        (store) =>
          store.write({ records: [], touched: [checkedInRecord('live', 3)], position, partitions: [] }),
      ));

    it('stores a large batch', () => {
      const records = Array.from({ length: 3_000 }, (_, index) => nodeRecord(`n${index}`));
      return afterReopening(records, async (store) => {
        expect(await store.count({})).toEqual([{ state: 'WAITING', reason: '', count: 3_000 }]);
      });
    });
  });
}
