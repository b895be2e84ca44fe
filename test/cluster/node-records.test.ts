// Tests the node records in PostgreSQL.

import { describe, expect, it, vi } from 'vitest';
import type { NodeRecord } from '../../services/provisioner/model/node-record.ts';
import { allPartitions, partitionOf } from '../../services/provisioner/model/partition.ts';
import type { RecordBatch } from '../../services/provisioner/state/store/node-record-store.ts';
import { PostgresOwnershipStore } from '../../services/provisioner/state/store/postgres/ownership.ts';
import { PostgresRecordStore } from '../../services/provisioner/state/store/postgres/postgres-records.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { describeNodeRecordStore } from '../support/node-record-store-suite.ts';
import { checkedInRecord, nodeRecord } from '../support/node-records.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

async function emptyDatabase() {
  return await openTestDatabase((await postgres().createDatabase()).url);
}

describeNodeRecordStore('PostgreSQL', async () => {
  const database = await emptyDatabase();
  return async () => new PostgresRecordStore(database, 'a');
});

it('ignores writes and prunes for a partition that another process owns, even under the same name', async () => {
  const database = await emptyDatabase();
  const [owner, former] = [
    new PostgresRecordStore(database, 'owner'),
    new PostgresRecordStore(database, 'former'),
  ];
  const partitions = [partitionOf('a')];
  const member = { name: 'former', instance: 'owner', address: '', version: '', peerToken: '' };
  const beat = { member, state: 'ACTIVE', sequence: 1, leaseMs: 60_000, release: [] } as const;
  const ownership = await PostgresOwnershipStore.open(database, beat.leaseMs);
  await ownership.heartbeat({ ...beat, claim: partitions }).finally(() => ownership.close());
  const [records, position] = [[nodeRecord('a', { state: 'CONFIRMED' })], { logId: 'log', sequence: 9 }];
  await owner.write({ records, position, partitions });
  await former.write({ records: [nodeRecord('a')], position: { ...position, sequence: 1 }, partitions });
  await former.write({ records: [], touched: [nodeRecord('a', { updatedAt: 1 })], position, partitions: [] });
  expect(await former.prune(partitions, 0)).toEqual([]);
  expect(await former.load(allPartitions)).toEqual({
    records,
    positions: new Map([[partitions[0], position]]),
  });
});

it('changes nothing if the check of ownership fails', async () => {
  const store = new PostgresRecordStore(await emptyDatabase(), 'a');
  const position = { logId: 'log', sequence: 1 };
  await store.write({
    records: [...'abc'].map((name) => checkedInRecord(name, 1)),
    position,
    partitions: allPartitions,
  });
  const before = await store.load(allPartitions);
  const lost = () => {
    throw new Error('lost');
  };
  const empty = { records: [], position: { ...position, sequence: 2 }, partitions: [] };
  for (const change of [
    { records: [checkedInRecord('a', 2)] },
    { touched: [checkedInRecord('b', 2)] },
    { deleted: [nodeRecord('c').identity] },
    { partitions: allPartitions },
  ]) {
    await expect(store.write({ ...empty, ...change }, lost)).rejects.toThrow('lost');
  }
  await expect(store.prune(allPartitions, 0, lost)).rejects.toThrow('lost');
  expect(await store.load(allPartitions)).toEqual(before);
});

it('keeps a newer record if a write reaches the server after its timeout', async () => {
  const { name, url } = await postgres().createDatabase();
  await using proxy = await FaultProxy.start({ target: `127.0.0.1:${postgres().port}` });
  const proxied = new URL(postgres().url(name, Number(proxy.address.split(':')[1])));
  proxied.searchParams.set('query_timeout', '2000');
  const direct = new PostgresRecordStore(await openTestDatabase(url), 'a');
  const delayed = new PostgresRecordStore(await openTestDatabase(proxied.href), 'a');
  const batchAt = (at: number) => ({
    records: [checkedInRecord('a', at)],
    position: { logId: 'log', sequence: at },
    partitions: allPartitions,
  });
  await delayed.write(batchAt(1));
  proxy.set({ kind: 'LATENCY', toServerMs: 3_000, toClientMs: 0 });
  await expect(delayed.write(batchAt(2))).rejects.toThrow('timeout');
  await direct.write(batchAt(3));
  await expect.poll(() => proxy.counts.open, { timeout: 20_000 }).toBe(0);
  expect((await direct.load(allPartitions)).records).toEqual([checkedInRecord('a', 3)]);
});

const emptyBatch = { records: [], position: { logId: 'log', sequence: 1 }, partitions: [] };

/** Writes a batch, and runs `meanwhile` before the commit. The server applies no timeout to that wait. */
async function writeWithLateCommit(
  url: string,
  batch: Partial<RecordBatch>,
  meanwhile: () => Promise<unknown>,
) {
  const patient = new URL(url);
  patient.searchParams.set('idle_in_transaction_session_timeout', '0');
  const database = await openTestDatabase(patient.href);
  const transaction = database.transaction.bind(database);
  vi.spyOn(database, 'transaction').mockImplementationOnce((work) =>
    transaction((open) => work(open).finally(meanwhile)),
  );
  await new PostgresRecordStore(database, 'former').write({ ...emptyBatch, ...batch });
}

describe.each<[string, Partial<RecordBatch>, Partial<RecordBatch>, NodeRecord[]]>([
  [
    'check-in',
    { touched: [checkedInRecord('a', 2)] },
    { records: [checkedInRecord('a', 3)] },
    [checkedInRecord('a', 3)],
  ],
  [
    'new record',
    { records: [nodeRecord('b')] },
    { deleted: [nodeRecord('b').identity] },
    [checkedInRecord('a', 1)],
  ],
])('if the commit of a %s is late, a later owner', (_, earlier, later, expected) => {
  it('ends that write', async () => {
    const { url } = await postgres().createDatabase();
    const owner = new PostgresRecordStore(await openTestDatabase(url), 'owner');
    await owner.write({ ...emptyBatch, records: [checkedInRecord('a', 1)] });
    const overtake = vi.fn(() => owner.write({ ...emptyBatch, ...later }));
    await expect(writeWithLateCommit(url, earlier, overtake)).rejects.toThrow();
    expect(overtake).toHaveResolved();
    expect((await owner.load(allPartitions)).records).toEqual(expected);
  });

  it('waits for it, if it has another role', async () => {
    const { name, url } = await postgres().createDatabase();
    const [site] = await (await openTestDatabase(url)).query<{ role: string }>('select current_user as role');
    await postgres().sql(name, `create role other_${name} login password 'other' in role ${site?.role}`);
    const asOther = Object.assign(new URL(url), { username: `other_${name}`, password: 'other' });
    const database = await openTestDatabase(asOther.href);
    const owner = new PostgresRecordStore(database, 'owner');
    await owner.write({ ...emptyBatch, records: [checkedInRecord('a', 1)] });
    let overtaking: Promise<void> | undefined;
    await writeWithLateCommit(url, earlier, () => {
      overtaking = owner.write({ ...emptyBatch, ...later });
      return expect.poll(() => database.query('select from pg_locks where not granted')).toHaveLength(1);
    });
    await overtaking;
    expect((await owner.load(allPartitions)).records).toEqual(expected);
  });
});

it('matches nothing for a filter with NUL', async () => {
  const store = new PostgresRecordStore(await emptyDatabase(), 'a');
  await store.write({ records: [nodeRecord('a')], position: { logId: 'log', sequence: 0 }, partitions: [] });
  for (const filter of [
    { match: '\0' },
    { reasons: ['\0'] },
    { identities: ['a\0'] },
    { labels: { a: '\0' } },
  ]) {
    expect(await store.list(filter, '\0', 10)).toEqual([]);
  }
});
