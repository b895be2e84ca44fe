import { test } from 'vitest';
import { describeBackups } from '../support/backup-suite.js';
import { backUpAndRestore } from '../support/e2e/backup-scenario.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

/** The publication makes PostgreSQL refuse changes to a table without a replica identity. */
async function createDatabase(): Promise<string> {
  const { name, url } = await postgres().createDatabase();
  await postgres().sql(name, 'create publication everything for all tables');
  return url;
}

describeBackups(createDatabase);

test('a node renews after its cluster is restored', { tags: 'extended', timeout: 400_000 }, async () =>
  backUpAndRestore(await createDatabase()),
);
