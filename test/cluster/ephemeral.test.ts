// Ephemeral machines come and go on the fake clock, with their data in a real PostgreSQL server.

import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { PostgresKeyedStore } from '../../services/provisioner/state/store/postgres/postgres-keyed.ts';
import { PostgresRecordStore } from '../../services/provisioner/state/store/postgres/postgres-records.ts';
import { churn } from '../faults/model/ephemeral/churn.ts';
import { size } from '../fleets/sizes.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const machines = size('EPHEMERAL_NODES', 300);

it(`keeps no row of ${machines} ephemeral machines or of their tokens`, async () => {
  const database = await openTestDatabase((await postgres().createDatabase()).url);
  const keyed = await PostgresKeyedStore.open(database);
  onTestFinished(() => keyed.close());
  const rowsIn = async (table: string) =>
    (await database.query(`select from ${database.schema}.${table}`)).length;
  const measure = async () => ({
    keyed: (await rowsIn('keyed')) + (await rowsIn('counters')),
    records: await rowsIn('node_records'),
  });
  const rows = await churn(
    machines,
    { keyed, records: new PostgresRecordStore(database, randomUUID()) },
    measure,
  );
  process.stdout.write(`${machines} machines, rows: ${JSON.stringify(rows)}\n`);
  // The one new entry is the high-water mark of the pruned tokens.
  expect(rows.after).toEqual({ ...rows.before, keyed: rows.before.keyed + 1 });
});
