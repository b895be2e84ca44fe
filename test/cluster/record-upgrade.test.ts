// Tests the node records in a schema that release 0.4.0 has created, and that its members use until they are stopped.

import { expect, it, onTestFinished } from 'vitest';
import type { NodeRecord } from '../../services/provisioner/model/node-record.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { DatabaseUnavailableError } from '../../services/provisioner/state/store/database-health.ts';
import type { Database, Queryable } from '../../services/provisioner/state/store/postgres/database.ts';
import { inBulkTransaction } from '../../services/provisioner/state/store/postgres/import.ts';
import { PostgresRecordStore } from '../../services/provisioner/state/store/postgres/postgres-records.ts';
import { isBackfilling } from '../../services/provisioner/state/store/postgres/record-side-tables.ts';
import { upkeepStep } from '../../services/provisioner/state/store/postgres/record-upkeep.ts';
import { readEntries } from '../../services/provisioner/state/store/snapshot/export.ts';
import { checkedInRecord, nodeRecord } from '../support/node-records.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const schema = 'slipway_default';
const emptyBatch = { records: [], position: { logId: 'log', sequence: 1 }, partitions: [] };
const notOwnedByOthers = `partition not in (
  select p.partition from ${schema}.partitions p join ${schema}.members m on m.name = p.owner where m.instance <> $1)`;

/** The statements of release 0.4.0. They must not follow changes of the store. */
const released = {
  write: (database: Queryable, ...records: NodeRecord[]) =>
    database.query(
      `with written as (
         insert into ${schema}.node_records
         select * from unnest($5::text[], $6::smallint[], $7::text[], $8::text[], $9::float8[], $10::boolean[],
                              $11::jsonb[], $12::text[]) as r(identity, partition)
         where ${notOwnedByOthers}
         on conflict (identity) do update set (state, reason, updated_at, confirmed, labels, record) =
           (excluded.state, excluded.reason, excluded.updated_at, excluded.confirmed, excluded.labels, excluded.record))
       insert into ${schema}.record_positions
       select partition, $3, $4 from unnest($2::smallint[]) as partition where ${notOwnedByOthers}
       on conflict (partition) do update set log_id = $3, sequence = $4`,
      [
        'old',
        [],
        'log',
        1,
        records.map(({ identity }) => identity),
        records.map(({ identity }) => partitionOf(identity)),
        records.map(({ state }) => state),
        records.map(({ reason }) => reason),
        records.map(({ updatedAt }) => updatedAt),
        records.map(({ confirmed }) => confirmed !== undefined),
        records.map(({ labels }) => JSON.stringify(labels)),
        records.map((record) => JSON.stringify(record)),
      ],
    ),
  delete: (database: Queryable, ...names: string[]) =>
    database.query(`delete from ${schema}.node_records where identity = any($2) and ${notOwnedByOthers}`, [
      'old',
      names,
    ]),
};

/** Creates the schema of 0.4.0 with some records. `upgrade` does what a new member does when it starts. */
async function olderSite(...records: NodeRecord[]) {
  const { name, url } = await postgres().createDatabase();
  const database = await (await openTestDatabase(url)).separatePool({ connections: 3, timeoutMs: 60_000 });
  onTestFinished(() => database.close());
  await database.query(`drop function ${schema}.follow_node_record, ${schema}.backfill_node_columns cascade`);
  await database.query(
    `drop table ${schema}.node_activity, ${schema}.node_columns, ${schema}.node_columns_backfill`,
  );
  await released.write(database, ...records);
  const store = new PostgresRecordStore(database, 'new');
  return { name, database, store, upgrade: () => openTestDatabase(url) };
}

async function finishUpkeep(database: Database): Promise<void> {
  await expect.poll(() => upkeepStep(database), { interval: 1, timeout: 60_000 }).toBe(false);
}

const expiring = (name: string, credentialExpiresAt: number) => nodeRecord(name, { credentialExpiresAt });
const namesOf = (records: readonly NodeRecord[]) => records.map(({ identity }) => identity).join('');

it('filters, sorts and counts before, during and after the backfill, while 0.4.0 writes and deletes', async () => {
  const { database, store, upgrade } = await olderSite(
    ...[...'bcdef'].map((name, at) => expiring(name, 5 - at)),
  );
  const view = async () => [
    namesOf(await store.list({ expiresBy: 3 }, '', 9)),
    namesOf(await store.listSorted({}, { key: 'credentialExpiresAt', descending: false }, undefined, 9)),
    (await store.count({}))[0]?.count,
  ];
  await upgrade();
  expect(await view()).toEqual(['def', 'fedcb', 5]);
  await database.query(`select ${schema}.backfill_node_columns(2)`);
  await released.write(database, expiring('a', 2), expiring('b', 1), expiring('f', 9));
  await released.delete(database, 'c', 'e');
  await upgrade();
  expect(await database.query(`table ${schema}.node_columns_backfill`)).toEqual([{ copied_to: 'c' }]);
  expect(await view()).toEqual(['abd', 'badf', 4]);
  await Promise.all([finishUpkeep(database), finishUpkeep(database)]);
  expect(await isBackfilling(database)).toBe(false);
  expect(await view()).toEqual(['abd', 'badf', 4]);
  await released.write(database, expiring('a', 10));
  expect(await view()).toEqual(['bd', 'bdfa', 4]);
});

it('exports the records of a schema that has not been upgraded', async () => {
  const { database } = await olderSite(nodeRecord('a'), nodeRecord('b'));
  const exported: NodeRecord[] = [];
  await inBulkTransaction(database, async (transaction) => {
    for await (const { records = [] } of readEntries(transaction)) exported.push(...records);
  });
  expect(exported).toEqual([nodeRecord('a'), nodeRecord('b')]);
});

it('does not backfill a record that is being deleted', async () => {
  const { database, store, upgrade } = await olderSite(nodeRecord('a'));
  await upgrade();
  await database.transaction(async (transaction) => {
    await released.delete(transaction, 'a');
    await upkeepStep(database);
  });
  await finishUpkeep(database);
  expect(await store.count({})).toEqual([]);
});

it('upgrades beside a long reader, with several members at once, and rewrites no record', async () => {
  const { database, upgrade } = await olderSite(nodeRecord('a'));
  const state = `select r.xmin::text, r.ctid::text, version from ${schema}.node_records r, ${schema}.schema_version`;
  await database.transaction(async (reader) => {
    const before = await reader.query(state);
    await Promise.all([upgrade(), upgrade(), upgrade()]);
    await finishUpkeep(database);
    expect(await database.query(state)).toEqual(before);
  });
});

it('postpones the upgrade instead of holding up writes behind a long writer', async () => {
  const { database, upgrade } = await olderSite();
  await database.transaction(async (writer) => {
    await released.write(writer, nodeRecord('a'));
    await expect(upgrade()).rejects.toThrow(DatabaseUnavailableError);
  });
  await upgrade();
  expect(await isBackfilling(database)).toBe(true);
});

it('lets a role that was granted only the older tables go on writing', async () => {
  const { name, database, store, upgrade } = await olderSite();
  const [owner] = await database.query<{ role: string }>('select current_user as role');
  await postgres().sql(name, `create role writer role ${owner?.role}`);
  await database.query(`grant usage on schema ${schema} to writer`);
  await database.query(`grant select, insert, update, delete on all tables in schema ${schema} to writer`);
  await upgrade();
  await database.transaction(async (transaction) => {
    await transaction.query('set local role writer');
    await released.write(transaction, expiring('a', 1));
  });
  expect(namesOf(await store.list({ expiresBy: 1 }, '', 9))).toBe('a');
});

it('creates the tables after the restore of an older dump, even for text that PostgreSQL cannot parse', async () => {
  const record = nodeRecord('a', { message: '\0 \ud800', version: '\\u0000\u001b' });
  const { database, store } = await olderSite(record);
  await finishUpkeep(database);
  expect(await store.list({}, '', 9)).toEqual([record]);
  expect(await database.query(`select version from ${schema}.node_columns`)).toEqual([
    { version: record.version },
  ]);
});

it('drops the activity of the records that 0.4.0 writes or deletes', async () => {
  const { database, store, upgrade } = await olderSite(checkedInRecord('a', 1), checkedInRecord('b', 1));
  await upgrade();
  await store.write({ ...emptyBatch, touched: [checkedInRecord('a', 2), checkedInRecord('b', 2)] });
  await released.write(database, checkedInRecord('a', 3));
  await released.delete(database, 'b');
  expect(await store.list({}, '', 9)).toEqual([checkedInRecord('a', 3)]);
  expect(await database.query(`table ${schema}.node_activity`)).toEqual([]);
});
