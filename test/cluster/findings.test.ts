// Tests every finding on PostgreSQL.

import { describeFindings } from '../support/e2e/findings/suite.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

describeFindings(async () => {
  const { name, url } = await postgres().createDatabase();
  return {
    settings: { cluster: { url, name: 'a', lease: '5s' } },
    async dropInstallation(_, identity) {
      const change = `set record = (record::jsonb - 'installation')::text where identity = '${identity}'`;
      await postgres().sql(name, `update slipway_default.node_records ${change}`);
    },
  };
});
