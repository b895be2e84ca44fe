// Tests the node records in PostgreSQL.

import { expect, it } from 'vitest';
import { allPartitions, partitionOf } from '../../services/provisioner/model/partition.js';
import { PostgresOwnershipStore } from '../../services/provisioner/store/postgres/ownership.js';
import { PostgresRecordStore } from '../../services/provisioner/store/postgres/postgres-records.js';
import { describeNodeRecordStore } from '../support/node-record-store-suite.js';
import { nodeRecord } from '../support/node-records.js';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.js';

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
