import { test } from 'vitest';
import { describeBackups } from '../support/backup-suite.js';
import { backUpAndRestore } from '../support/e2e/backup-scenario.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();
const createDatabase = async () => (await postgres().createDatabase()).url;

describeBackups(createDatabase);

test('a node renews after its cluster is restored', { tags: 'extended', timeout: 400_000 }, async () =>
  backUpAndRestore(await createDatabase()),
);
