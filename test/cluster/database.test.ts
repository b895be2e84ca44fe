// Tests the connection pool and schema migration against a real PostgreSQL server.

import { execFileSync } from 'node:child_process';
import { chownSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { DatabaseError } from '../../services/provisioner/state/store/postgres/database.ts';
import { compatibleVersion, migrations } from '../../services/provisioner/state/store/postgres/migrations.ts';
import { openDatabase } from '../../services/provisioner/state/store/postgres/open-database.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

test('creates the schema once when several members start together', async () => {
  const { url } = await postgres().createDatabase();
  const members = await Promise.all(Array.from({ length: 5 }, () => openTestDatabase(url)));
  for (const db of members) {
    expect(await db.query(`select version from ${db.schema}.schema_version`)).toEqual([
      { version: compatibleVersion },
    ]);
  }
});

test('applies only new migrations, and then refuses an older release for that site alone', async () => {
  const { url } = await postgres().createDatabase();
  await openTestDatabase(url);
  const newer = await openDatabase(new Secret(url), 'default', {
    excludeReleased: true,
    steps: [...migrations, ['create table added (n int)']],
  });
  onTestFinished(() => newer.close());
  expect(await newer.query(`select from ${newer.schema}.added`)).toEqual([]);
  await expect(openTestDatabase(url)).rejects.toMatchObject({
    reason: 'CANNOT_START',
    message: expect.stringContaining('upgrade Slipway'),
  });
  await openTestDatabase(url, 'other');
});

test('gives each site its own schema, whatever its name contains', async () => {
  const { url } = await postgres().createDatabase();
  const sites = [
    'east',
    'East',
    'a-b',
    'a_b',
    `"; select 1; --'`,
    `${'x'.repeat(63)}1`,
    `${'x'.repeat(63)}2`,
  ];
  for (const site of sites) await openTestDatabase(url, site);
  const db = await openTestDatabase(url, 'east');
  expect(await db.query(`select from pg_tables where tablename = 'schema_version'`)).toHaveLength(
    sites.length,
  );
});

test('reports a wrong password without printing it', async () => {
  const { url } = await postgres().createDatabase();
  const error = await openTestDatabase(url.replace(postgres().password, 'hunter2')).catch((thrown) => thrown);
  expect(error.message).toContain('password authentication failed');
  expect(inspect(error, { depth: null, showHidden: true })).not.toContain('hunter2');
});

test('times out a statement, and rolls back a failed transaction', async () => {
  const db = await openTestDatabase((await postgres().createDatabase()).url);
  const impatient = await db.separatePool({ connections: 1, timeoutMs: 500 });
  onTestFinished(() => impatient.close());
  await expect(impatient.query('select pg_sleep(60)')).rejects.toThrow(DatabaseError);
  const failing = db.transaction(async (transaction) => {
    await transaction.query(`update ${db.schema}.schema_version set version = 99`);
    await transaction.query('select 1 / 0');
  });
  await expect(failing).rejects.toMatchObject({ code: '22012' });
  expect(await db.query(`select from ${db.schema}.schema_version where version = 99`)).toEqual([]);
});

test("verifies the server's certificate, and survives the loss of the CA file", async () => {
  const { folder } = postgres();
  const [key, cert, ca] = [
    join(folder, 'data/server.key'),
    join(folder, 'data/server.crt'),
    join(folder, 'ca.pem'),
  ];
  const subject = ['-subj', '/CN=db', '-addext', 'subjectAltName=IP:127.0.0.1'];
  execFileSync(
    'openssl',
    ['req', '-x509', '-newkey', 'ed25519', '-nodes', ...subject, '-keyout', key, '-out', cert],
    { stdio: 'ignore' },
  );
  chownSync(key, statSync(folder).uid, statSync(folder).gid);
  writeFileSync(ca, `\ufeff${readFileSync(cert, 'utf8')}`, 'utf16le');
  await postgres().sql('postgres', 'alter system set ssl = on');
  await postgres().stop();
  await postgres().start();
  const url = `${(await postgres().createDatabase()).url}?sslmode=verify-full`;
  await expect(openTestDatabase(url)).rejects.toThrow('self-signed certificate');
  const db = await openTestDatabase(`${url}&sslrootcert=${ca}`);
  const isEncrypted = () => db.query('select ssl from pg_stat_ssl where pid = pg_backend_pid()');
  expect(await isEncrypted()).toEqual([{ ssl: true }]);
  rmSync(ca);
  const results = await Promise.allSettled(Array.from({ length: 20 }, isEncrypted));
  expect(results).toContainEqual({ status: 'rejected', reason: expect.objectContaining({ code: 'ENOENT' }) });
});

test("restores a dump as the guide says, without waiting for a member's table locks", async () => {
  const { name, url } = await postgres().createDatabase();
  const db = await openTestDatabase(url);
  const dump = await postgres().dump(name);
  await db.query(`insert into ${db.schema}.pause values (true, 1, '', '')`);
  const member = await db.separatePool({ connections: 1, timeoutMs: 60_000 });
  onTestFinished(() => member.close());
  await member.transaction(async (transaction) => {
    await transaction.query(`select from ${db.schema}.log_head, ${db.schema}.events for update`);
    await postgres().sql(name, `alter schema ${db.schema} rename to slipway_replaced`);
    await postgres().restore(name, dump, ['--single-transaction']);
  });
  await postgres().sql(name, 'drop schema slipway_replaced cascade');
  expect(await db.query(`select from ${db.schema}.pause`)).toEqual([]);
});

test('fails while the server is down, and reconnects when it is back', async () => {
  const { url } = await postgres().createDatabase();
  const db = await openTestDatabase(url);
  await postgres().kill();
  await expect(db.query('select')).rejects.toThrow(DatabaseError);
  await expect(openTestDatabase(url)).rejects.toMatchObject({ reason: 'CANNOT_START' });
  await postgres().start();
  expect(await db.query('select 1::bigint as one')).toEqual([{ one: 1 }]);
});

describe('a database that publishes all its tables', () => {
  const publish = 'create publication everything for all tables';
  const versionTable = 'slipway_default.schema_version';

  beforeAll(async () => {
    await postgres().sql('postgres', 'alter system set wal_level = logical');
    await postgres().stop();
    await postgres().start();
  });

  /** Returns the schema's version after a start. */
  async function start(url: string, excludeReleased: boolean): Promise<number | undefined> {
    const db = await openDatabase(new Secret(url), 'default', { excludeReleased });
    onTestFinished(() => db.close());
    const [row] = await db.query<{ version: number }>(`select version from ${versionTable}`);
    return row?.version;
  }

  async function tablesWithoutIdentity(database: string): Promise<string[]> {
    const rows = await postgres().sql<{ relname: string }>(
      database,
      `select relname from pg_class where relnamespace = 'slipway_default'::regnamespace and relkind = 'r'
         and relreplident <> 'f' and pg_get_replica_identity_index(oid) is null`,
    );
    return rows.map(({ relname }) => relname);
  }

  /** Creates the schema as releases up to 0.5.0 do. */
  async function releasedSchema() {
    const { name, url } = await postgres().createDatabase();
    const db = await openTestDatabase(url);
    await db.query(`alter table ${versionTable} replica identity default`);
    return { name, url, db };
  }

  test('gets a schema in which every table has a replica identity', async () => {
    const { name, url } = await postgres().createDatabase();
    await postgres().sql(name, publish);
    expect(await start(url, true)).toBe(migrations.length);
    expect(await tablesWithoutIdentity(name)).toEqual([]);
  });

  test('has its existing schema migrated', async () => {
    const { name, url } = await releasedSchema();
    await postgres().sql(name, publish);
    expect(await start(url, true)).toBe(migrations.length);
  });

  test('can get its publication after an upgrade, which keeps the schema version', async () => {
    const { name, url } = await releasedSchema();
    expect(await start(url, false)).toBe(compatibleVersion);
    expect(await tablesWithoutIdentity(name)).toEqual([]);
  });

  test('lets a member start while a dump locks the tables', async () => {
    const { name, url, db } = await releasedSchema();
    const dump = await db.separatePool({ connections: 1, timeoutMs: 120_000 });
    onTestFinished(() => dump.close());
    await dump.transaction(async (transaction) => {
      await transaction.query(`lock table ${versionTable} in access share mode`);
      expect(await start(url, true)).toBe(migrations.length);
      await postgres().sql(name, publish);
      expect(await start(url, true)).toBe(migrations.length);
    });
    expect(await tablesWithoutIdentity(name)).toEqual(['schema_version']);
  });

  test('lets a member start whose role does not own the tables', async () => {
    const { name, url } = await releasedSchema();
    await postgres().sql(name, `alter table ${versionTable} owner to postgres`);
    await postgres().sql(name, `grant all on ${versionTable} to slipway`);
    await postgres().sql(name, publish);
    expect(await start(url, false)).toBe(compatibleVersion);
  });
});
