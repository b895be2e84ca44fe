import { Readable } from 'node:stream';
import { expect, expectTypeOf, test } from 'vitest';
import { nodeRecord } from '../../../test/support/node-records.ts';
import { type Approvals, sshAuthorityOf } from '../model/ca-approvals.ts';
import { newRow, toEntry } from '../state/store/keyed-rows.ts';
import type { KeyedStore, SiteKey, SpaceName } from '../state/store/keyed-store.ts';
import { MemoryKeyedStore } from '../state/store/local/memory-keyed-store.ts';
import { noProgress, type StoreBatch, type StoreReader } from '../state/store/transfer.ts';
import { mergeForRestore, mergeStores } from './merge.ts';

/** Values by `space/key`. */
type Values = Record<string, unknown>;

type Entries = Required<Pick<StoreBatch, 'rows' | 'records'>>;

const marks: Values = {
  'site/enrolment': { logId: '' },
  'site/last-backup': { at: 1 },
  'site/lineage': [expect.any(String), 'id'],
  'site/restore': 'id',
};

function storeWith(values: Values): Entries {
  const rows = Object.entries(values).map(([path, value]) => {
    const [space = '', key = ''] = path.split('/');
    return newRow(space, key, value, { ifVersion: null });
  });
  return { rows, records: [] };
}

function valuesOf({ rows }: Entries): Values {
  return Object.fromEntries(rows.map((row) => [`${row.space}/${row.key}`, toEntry(row).value]));
}

/** Yields each entry in a batch of its own. */
function readerOf({ rows, records }: Entries): StoreReader {
  return () => Readable.from([...rows.map((row) => ({ rows: [row] })), { records }]);
}

async function merge(backup: StoreReader, ...replaced: StoreReader[]): Promise<Entries> {
  const batches: StoreBatch[] = await Readable.from(
    mergeForRestore(backup, replaced, { id: 'id', at: 1 }, noProgress),
  ).toArray();
  return {
    rows: batches.flatMap(({ rows = [] }) => rows),
    records: batches.flatMap(({ records = [] }) => records),
  };
}

/** Also checks that no entry is repeated, and that a backup which was merged beforehand gives the same result. */
async function restore(backupValues: Values, replacedValues: Values): Promise<Values> {
  const backup = readerOf(storeWith(backupValues));
  const replaced = readerOf(storeWith(replacedValues));
  const entries = await merge(backup, replaced);
  const result = valuesOf(entries);
  expect(entries.rows).toHaveLength(Object.keys(result).length);
  expect(valuesOf(await merge(await mergeStores(backup, replaced, noProgress), replaced))).toEqual({
    ...result,
    'site/lineage': expect.arrayContaining(['id']),
  });
  return result;
}

test('the store accepts writes only to the declared spaces and site keys', () => {
  const store: KeyedStore = new MemoryKeyedStore();
  expectTypeOf(store.put).parameter(0).toEqualTypeOf<SpaceName>();
  expectTypeOf(store.put<'site'>)
    .parameter(1)
    .toEqualTypeOf<SiteKey>();
});

test("closes enrolment, and keeps the backup's other entries, even those of a later release", async () => {
  const backup = { 'site/digest-key': 'a', 'site/constructor': 1, 'later/a': 1 };
  const open = { 'site/enrolment': { logId: 'log' } };
  const replaced = { ...open, 'site/digest-key': 'b', 'later/b': 2, 'rollouts/b': {} };
  expect(await restore({ ...backup, ...open }, replaced)).toEqual({ ...backup, ...marks });
});

test('takes all of a name from the replaced store only after a later retirement', async () => {
  const retired = { changedAt: 2, retired: { at: 2, by: '' } };
  const kept = { 'bindings/b': { changedAt: 3 }, 'deliveries/b': 'old', 'bindings/c': { changedAt: 1 } };
  const backup = { ...kept, 'bindings/a': { changedAt: 1 }, 'deliveries/a': 'old' };
  const replaced = { 'bindings/a': retired, 'bindings/b': retired, 'bindings/c': { changedAt: 2 } };
  expect(await restore(backup, replaced)).toEqual({ ...kept, 'bindings/a': retired, ...marks });
});

test('keeps a retirement that only a record has', async () => {
  const records = [{ ...nodeRecord('a'), retiredAt: 2 }];
  const backup = { ...storeWith({ 'bindings/a': { changedAt: 1 } }), records: [nodeRecord('a')] };
  expect((await merge(readerOf(backup), readerOf({ rows: [], records }))).records).toEqual(records);
});

test('ignores invalid values of the replaced store, except revocations', async () => {
  const backup = { 'bindings/a': { changedAt: 1 }, 'site/approved-cas': { sshTrusted: [] } };
  const replaced = { 'forgotten/a': { changedAt: '9' }, 'site/approved-cas': 7, 'revoked-operators/k': null };
  expect(await restore(backup, replaced)).toEqual({
    ...backup,
    ...marks,
    'revoked-operators/k': expect.anything(),
  });
});

test('keeps the later of any two steps of CA rotations', async () => {
  const keyOf = (ca: number) => `ssh-ed25519 ${Buffer.of(ca).toString('base64')}`;
  const step = (node: number, ssh: number, trusted: number[]): Approvals => ({
    TLS_CERTIFICATE: { authority: `node${node}`, since: node },
    SSH_HOST_CERTIFICATE: { authority: sshAuthorityOf(keyOf(ssh)), since: ssh },
    sshTrusted: trusted.map(keyOf),
  });
  const steps = [
    step(1, 1, [1, 2]),
    step(1, 2, [1, 2]),
    step(1, 2, []),
    step(3, 2, []),
    step(3, 2, [2, 4]),
    step(3, 4, [2, 4]),
  ];
  const path = 'site/approved-cas';
  for (const [first, backup] of steps.entries())
    for (const [second, replaced] of steps.entries())
      expect((await restore({ [path]: backup }, { [path]: replaced }))[path]).toEqual(
        steps[Math.max(first, second)],
      );
});

test("appends the restore to the backup's lineage, or derives one for an older backup", async () => {
  const lineageOf = async (backup: Values) =>
    (await restore(backup, { 'site/lineage': ['x'] }))['site/lineage'];
  expect(await lineageOf({ 'site/lineage': ['log', 'r1'], 'site/restore': 'r1' })).toEqual([
    'log',
    'r1',
    'id',
  ]);
  expect(await lineageOf({ 'site/enrolment': { logId: 'log' }, 'site/restore': 'r1' })).toEqual([
    'log',
    'r1',
    'id',
  ]);
});
