import { describeBackups } from '../support/backup-suite.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

/** The publication makes PostgreSQL refuse changes to a table without a replica identity. */
async function createDatabase(): Promise<string> {
  const { name, url } = await postgres().createDatabase();
  await postgres().sql(name, 'create publication everything for all tables');
  return url;
}

describeBackups(createDatabase);
