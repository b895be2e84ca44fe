// Runs the scenarios of node keys on PostgreSQL.

import { describe } from 'vitest';
import { describeNodeKeys } from '../support/e2e/node-keys/scenarios.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

const routes = (['dialled', 'call-home'] as const).filter((route) =>
  (process.env.CLUSTER_ROUTES ?? route).includes(route),
);

describe.each(routes)('with %s nodes', (route) => {
  describeNodeKeys(route, async () => {
    const { name, url } = await postgres().createDatabase();
    return {
      settings: { cluster: { url, name: 'a', lease: '5s' } },
      async backUp() {
        const dump = await postgres().dump(name);
        return async () => {
          await postgres().sql(name, 'alter schema slipway_default rename to slipway_replaced');
          await postgres().restore(name, dump, ['--single-transaction']);
        };
      },
      lose: async () => void (await postgres().sql(name, 'drop schema slipway_default cascade')),
    };
  }, ['extended']);
});
