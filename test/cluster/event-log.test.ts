// Tests the event log in PostgreSQL: conformance, several writers, outages, restores and failover.

import { execFileSync } from 'node:child_process';
import { renameSync, rmSync } from 'node:fs';
import pg from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventEncoder } from '../../services/provisioner/api/convert-event.ts';
import type { EventStore } from '../../services/provisioner/state/events/log/event-store.ts';
import { SharedEventLog } from '../../services/provisioner/state/events/log/shared-event-log.ts';
import { StoreError } from '../../services/provisioner/state/store/log-store.ts';
import { openPostgres } from '../../services/provisioner/state/store/postgres/open.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { newRunId } from '../../shared/model/identity.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { numbers } from '../support/harnesses/event-log-harness.ts';
import { identity } from '../support/node-events.ts';
import { memberAt, sharedPostgres } from '../support/postgres/fixture.ts';
import type { PostgresServer } from '../support/postgres/server.ts';
import { event } from '../support/provisioning-events.ts';
import {
  commit,
  describeStores,
  expectSecondEventDamaged,
  openTestStores,
  times,
} from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const postgres = sharedPostgres();

describeStores('PostgreSQL', async () => memberAt((await postgres().createDatabase()).url));

async function open(url: string, options: Parameters<typeof openTestStores>[0] = {}) {
  return await openTestStores({ member: memberAt(url), ...options });
}

/** Opens the storage without a log on top, so that nothing polls it. */
async function openStorage(url: string, synchronousFailover = false) {
  const options = {
    site: 'lab',
    instance: 'test',
    log: silentLogger(),
    seen: undefined,
    excludeReleased: false,
  };
  const storage = await openPostgres({ ...memberAt(url, { synchronousFailover }), ...options });
  onTestFinished(() => storage.close());
  return storage.log;
}

async function identities(events: EventStore): Promise<string[]> {
  await events.refresh();
  return (await events.read(0, 100_000)).map((item) =>
    item.kind === 'EVENT' ? item.header.identity : item.reason,
  );
}

describe('several members', () => {
  it("number events without holes, keep each member's order and see each other's events", async () => {
    const { url } = await postgres().createDatabase();
    const [reader, ...writers] = await Promise.all([open(url), open(url), open(url), open(url)]);
    const names = (writer: number) => times(600).map((_, index) => `w${writer}-${index}`);
    const writing = writers.map(async ({ events }, writer) => {
      for (let from = 0; from < 600; from += 50) await commit(events, names(writer).slice(from, from + 50));
    });
    await Promise.all(writing);
    await expect.poll(() => reader.events.last).toBe(1_800);
    const all = await identities(reader.events);
    expect(all).toHaveLength(1_800);
    for (const writer of writers.keys()) {
      expect(all.filter((name) => name.startsWith(`w${writer}`))).toEqual(names(writer));
    }
  });

  it("store one confirmation for each of a node's runs, and give a duplicate no number", async () => {
    const { url } = await postgres().createDatabase();
    const members = await Promise.all([open(url), open(url)]);
    const confirmed = event('NODE_CONFIRMED', { identity: identity('a'), runId: newRunId() });
    for (const { events } of members) events.publish(confirmed);
    await Promise.all(members.map(({ events }) => events.flush()));
    const [{ events }] = members;
    for (const each of [
      confirmed,
      { ...confirmed, identity: identity('b') },
      { ...confirmed, runId: newRunId() },
    ]) {
      events.publish(each);
    }
    await events.flush();
    expect([await identities(events), events.last]).toEqual([['a', 'b', 'a'], 3]);
  });

  it('of different sites share nothing', async () => {
    const { url } = await postgres().createDatabase();
    const [east, west] = await Promise.all([open(url, { site: 'east' }), open(url, { site: 'west' })]);
    await Promise.all([commit(east.events, ['e']), commit(west.events, ['w'])]);
    await east.pause.save({ since: 1, by: '', message: '' });
    expect([await identities(east.events), await identities(west.events)]).toEqual([['e'], ['w']]);
    expect(east.events.logId).not.toBe(west.events.logId);
    expect(await west.pause.load()).toBeUndefined();
  });
});

it('gives a gap for a damaged event', async () => {
  const { url } = await postgres().createDatabase();
  const stores = await open(url);
  await commit(stores.events, times(3));
  const client = new pg.Client(url);
  await client.connect();
  await client.query(
    'update slipway_lab.events set body = set_bit(body, 40, 1 - get_bit(body, 40)) where sequence = 2',
  );
  await client.end();
  await expectSecondEventDamaged(stores);
});

it('stores a batch once, however often and late it is sent', async () => {
  const store = await openStorage((await postgres().createDatabase()).url);
  const batch = [{ kind: 'GAP', at: 1, count: 2 }] as const;
  await Promise.all([1, 1, 1].map((number) => store.append(number, batch)));
  await store.append(2, batch);
  await store.append(1, batch);
  expect(numbers((await store.read(1, 10)).map(({ item }) => item))).toEqual([
    'WRITE_FAILED 1-2',
    'WRITE_FAILED 3-4',
  ]);
});

it("removes nothing by age that is recent by the database's clock", async () => {
  const store = await openStorage((await postgres().createDatabase()).url);
  await store.append(
    1,
    [0, Date.now()].map((at) => ({ kind: 'GAP', at, count: 1 })),
  );
  await store.trim({ maxCount: 1_000, maxAgeMs: 3_600_000 }, Number.MAX_SAFE_INTEGER);
  expect(store.head).toMatchObject({ removed: 1, last: 2 });
});

describe('a crash of the server', () => {
  it('loses no committed event, keeps the ID, and delays lookups and buffered events', async () => {
    const { name, url } = await postgres().createDatabase();
    await postgres().sql(name, `alter database ${name} set synchronous_commit = off`);
    await postgres().sql(name, `alter system set wal_writer_delay = '10s'`);
    await postgres().sql(name, 'select pg_reload_conf()');
    const { events, database } = await open(url);
    const { logId } = events;
    await commit(events, ['before']);
    await postgres().kill();
    await expect(commit(events, ['during'])).rejects.toThrow(StoreError);
    await expect(events.read(0, 10)).rejects.toThrow(StoreError);
    expect([events.status.failing, database?.outages]).toEqual([true, 1]);
    const lookup = events.newest('before', 10);
    await postgres().start();
    await expect.poll(() => database?.outage).toBeUndefined();
    expect(await lookup).toHaveLength(1);
    expect([await identities(events), events.logId]).toEqual([['before', 'during'], logId]);
  });

  it('turns the events that overflow the buffer into one gap, numbered when writing resumes', async () => {
    const { url } = await postgres().createDatabase();
    const events = new SharedEventLog({
      store: await openStorage(url),
      clock: systemClock,
      log: silentLogger(),
      encode: eventEncoder({ site: 'lab', provisioner: '' }),
      retention: { maxCount: 1_000, maxAgeMs: 86_400_000 },
      maxPendingBytes: 4_000,
    });
    onTestFinished(() => events.close());
    await postgres().kill();
    await expect(commit(events, ['first'])).rejects.toThrow(StoreError);
    await expect(commit(events, times(100))).rejects.toThrow(StoreError);
    const { lost, uncommittedBytes } = events.status;
    expect(uncommittedBytes).toBeLessThanOrEqual(4_000);
    await postgres().start();
    await expect.poll(() => events.last).toBe(101);
    expect(numbers(await events.read(0, 2))).toEqual(['1', `WRITE_FAILED 2-${lost + 1}`]);
    expect(await identities(events)).toEqual(['first', 'WRITE_FAILED', ...times(100 - lost)]);
  });
});

describe('the log ID', () => {
  /** Returns a database with the events `kept` and `lost`, and a dump with only the first. */
  async function dumped() {
    const { name, url } = await postgres().createDatabase();
    const stores = await open(url);
    await commit(stores.events, ['kept']);
    const file = await postgres().dump(name);
    await commit(stores.events, ['lost']);
    return { name, url, stores, file, logId: stores.events.logId };
  }

  it('survives a rewrite of the table', async () => {
    const { name, url, logId } = await dumped();
    await postgres().sql(name, 'vacuum freeze');
    await postgres().sql(name, 'vacuum (full, freeze)');
    expect((await open(url)).events.logId).toBe(logId);
  });

  it('changes once if a dump is restored while all members are stopped and have no data_dir', async () => {
    const { name, url, stores, file, logId } = await dumped();
    await stores.close();
    await postgres().restore(name, file);
    const [{ events }, other] = await Promise.all([open(url), open(url)]);
    await commit(events, ['new']);
    expect(events.logId).not.toBe(logId);
    expect([other.events.logId, await identities(events)]).toEqual([events.logId, ['kept', 'new']]);
  });

  it.each([[['--single-transaction']], [[]]])(
    'changes if a dump is restored under running members: %j',
    async (more) => {
      const { name, url, stores, file, logId } = await dumped();
      const other = await open(url);
      const seen = new Set([logId]);
      for (const _ of [1, 2]) {
        await postgres().restore(name, file, ['--clean', '--if-exists', ...more]);
        await expect.poll(() => seen.has(stores.events.logId)).toBe(false);
        seen.add(stores.events.logId);
      }
      await commit(stores.events, ['new']);
      expect([await identities(other.events), other.events.logId]).toEqual([
        ['kept', 'new'],
        stores.events.logId,
      ]);
    },
  );

  it('changes if a restore is repeated after a deadlock with a reader', async () => {
    const { name, url, stores, file, logId } = await dumped();
    await stores.close();
    const reader = new pg.Client({
      host: postgres().folder,
      port: postgres().port,
      user: 'postgres',
      database: name,
    });
    await reader.connect();
    onTestFinished(() => reader.end());
    // The session whose timeout ends first is aborted, and that must be the restore.
    await reader.query(`alter database ${name} set deadlock_timeout = '5s'`);
    await reader.query("set deadlock_timeout = '1min'; begin; select from slipway_lab.log_head");
    const deadlock = async () => {
      await expect.poll(() => postgres().sql(name, 'select from pg_locks where not granted')).toHaveLength(1);
      await reader.query('select from slipway_lab.events; commit');
    };
    await Promise.all([
      postgres().restore(name, file, ['--clean', '--if-exists', '--single-transaction']),
      deadlock(),
    ]);
    const { events } = await open(url);
    expect(events.logId).not.toBe(logId);
    expect(await identities(events)).toEqual(['kept']);
  });

  it('changes if the head row is updated by hand', async () => {
    const { name, stores, logId } = await dumped();
    await postgres().sql(name, 'update slipway_lab.log_head set last = last');
    await expect.poll(() => stores.events.logId).not.toBe(logId);
  });

  it("changes if the server's files are restored, even after another member has refilled the log", async () => {
    const server = postgres();
    const [running, stopped] = [await server.createDatabase(), await server.createDatabase()];
    const [idle, dataDir] = [await openStorage(running.url), temporaryDirectory()];
    const { logId } = idle.head;
    const restoreFiles = await snapshot(server);
    await idle.append(1, [{ kind: 'GAP', at: 1, count: 2 }]);
    const before = await open(stopped.url, { dataDir });
    await commit(before.events, ['lost']);
    await before.close();
    await restoreFiles();

    await commit((await open(running.url)).events, times(5));
    await idle.refresh();
    expect(idle.head.logId).not.toBe(logId);
    expect((await open(stopped.url, { dataDir })).events.logId).not.toBe(before.events.logId);
  });

  it('changes when a standby is promoted, unless failover is synchronous and nothing is missing', async () => {
    const [plain, synchronous] = [await postgres().createDatabase(), await postgres().createDatabase()];
    const [{ events }, declared] = [await open(plain.url), await openStorage(synchronous.url)];
    await commit(events, ['kept']);
    await using standby = await postgres().createStandby();
    await expect(open(standby.url(plain.name))).rejects.toThrow('it is a standby');
    await standby.sql('postgres', `alter system set primary_conninfo = ''`);
    await standby.stop();
    await commit(events, ['lost']);
    await standby.start();
    await standby.sql('postgres', 'select pg_promote()');

    const promoted = await open(standby.url(plain.name));
    await commit(promoted.events, ['new']);
    expect(await identities(promoted.events)).toEqual(['kept', 'new']);
    expect(promoted.events.logId).not.toBe(events.logId);
    expect((await openStorage(standby.url(synchronous.name), true)).head.logId).toBe(declared.head.logId);
  });
});

describe('a pause that a standby missed', () => {
  it('is stored again by a member that restarts after the failover, unless it has been ended since', async () => {
    const { name, url } = await postgres().createDatabase();
    const [dataDir, lateDir] = [temporaryDirectory(), temporaryDirectory()];
    const [first, late] = [await open(url, { dataDir }), await open(url, { dataDir: lateDir })];
    await using standby = await postgres().createStandby();
    await standby.sql('postgres', `alter system set primary_conninfo = ''`);
    await standby.stop();
    const record = { since: Date.now(), by: 'operator', message: 'the helper is wrong' };
    await first.pause.save(record);
    await late.pause.load();
    await Promise.all([first.close(), late.close()]);
    await standby.start();
    await standby.sql('postgres', 'select pg_promote()');

    const restarted = await open(standby.url(name), { dataDir });
    expect(await restarted.pause.load()).toEqual(record);
    await restarted.pause.clear();
    expect(await (await open(standby.url(name), { dataDir: lateDir })).pause.load()).toBeUndefined();
  });
});

/** Copies the server's files, and returns a function that puts the copy back. */
async function snapshot(server: PostgresServer): Promise<() => Promise<void>> {
  const [data, copy] = [`${server.folder}/data`, `${server.folder}/copy`];
  await server.stop();
  execFileSync('cp', ['-a', data, copy]);
  await server.start();
  return async () => {
    await server.stop();
    rmSync(data, { recursive: true });
    renameSync(copy, data);
    await server.start();
  };
}
