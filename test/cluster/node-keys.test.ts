// Runs the scenarios of node keys on PostgreSQL.

import { describe } from 'vitest';
import { describeNodeKeys } from '../support/e2e/node-keys/scenarios.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

describe.each(['dialled', 'call-home'] as const)('with %s nodes', (route) => {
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
  });
});
