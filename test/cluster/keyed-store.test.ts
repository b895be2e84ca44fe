// Tests the keyed store and its tables against a real PostgreSQL server.

import { expect, it, onTestFinished } from 'vitest';
import type { Database } from '../../services/provisioner/state/store/postgres/database.ts';
import { openDatabase } from '../../services/provisioner/state/store/postgres/open-database.ts';
import { PostgresKeyedStore } from '../../services/provisioner/state/store/postgres/postgres-keyed.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { absent, awkwardValue, claim, describeKeyedStore, stored } from '../support/keyed-store-suite.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

describeKeyedStore('PostgreSQL', 'shared', async () => {
  const { name, url } = await postgres().createDatabase();
  await postgres().sql(name, `alter database ${name} set default_transaction_isolation = serializable`);
  const database = await openTestDatabase(url);
  return () => PostgresKeyedStore.open(database);
});

async function storeIn(database: Database): Promise<PostgresKeyedStore> {
  const store = await PostgresKeyedStore.open(database);
  onTestFinished(() => store.close());
  return store;
}

async function versionAfterOpening(url: string, excludeReleased: boolean): Promise<unknown> {
  const db = await openDatabase(new Secret(url), 'default', { excludeReleased });
  const [row] = await db.query(`select version from ${db.schema}.schema_version`).finally(() => db.close());
  return row?.version;
}

it('adds only the missing tables, without raising the version, when several members start together', async () => {
  const { url } = await postgres().createDatabase();
  const db = await openTestDatabase(url);
  const store = await storeIn(db);
  const start = () => Promise.all([1, 2, 3, 4].map(() => versionAfterOpening(url, false)));
  await db.query(`drop table ${db.schema}.keyed, ${db.schema}.counters`);
  expect(await start()).toEqual([1, 1, 1, 1]);
  await stored(store.put('s', 'k', 1, claim(1)));
  await db.query(`drop table ${db.schema}.counters`);
  await start();
  expect([await store.count('s'), await store.used('token')]).toEqual([1, 0]);
});

it('raises the version to 2 on request, never lowers it, and refuses version 3', async () => {
  const { name, url } = await postgres().createDatabase();
  const versions: unknown[] = [];
  for (const exclude of [false, true, false, true]) versions.push(await versionAfterOpening(url, exclude));
  expect(versions).toEqual([1, 2, 2, 2]);
  await postgres().sql(name, 'update slipway_default.schema_version set version = 3');
  for (const exclude of [false, true])
    await expect(versionAfterOpening(url, exclude)).rejects.toThrow('has version 3');
});

it('keeps entries, versions and counters in a dump', async () => {
  const { name, url } = await postgres().createDatabase();
  const store = await storeIn(await openTestDatabase(url));
  const version = await stored(store.put('s', 'k', awkwardValue, claim(2)));
  const dump = await postgres().dump(name);
  const lost = await stored(store.put('s', 'k', 2, { ...claim(2), ifVersion: version }));
  await postgres().restore(name, dump);
  expect(await store.get('s', 'k')).toEqual({ key: 'k', value: awkwardValue, version });
  expect(await store.used('token')).toBe(1);
  expect(await stored(store.put('s', 'k', 2, { ...claim(2), ifVersion: version }))).not.toBe(lost);
});

it('writes and reads a key while every shared connection is busy', async () => {
  const { url } = await postgres().createDatabase();
  const shared = await (await openTestDatabase(url)).separatePool({ connections: 1, timeoutMs: 60_000 });
  onTestFinished(() => shared.close());
  const store = await storeIn(shared);
  await shared.transaction(async () => {
    const version = await stored(store.put('s', 'k', 1, claim(1)));
    expect(await store.get('s', 'k')).toMatchObject({ version });
    expect(await store.delete('s', 'k', version)).toBe('OK');
  });
});

it('commits synchronously even if synchronous_commit is off', async () => {
  const { name, url } = await postgres().createDatabase();
  await postgres().sql(name, `alter database ${name} set synchronous_commit = off`);
  const db = await openTestDatabase(url);
  await db.query(
    `alter table ${db.schema}.keyed add mode text default current_setting('synchronous_commit')`,
  );
  await stored((await storeIn(db)).put('s', 'k', 1, absent));
  expect(await db.query(`select mode from ${db.schema}.keyed`)).toEqual([{ mode: 'on' }]);
});
