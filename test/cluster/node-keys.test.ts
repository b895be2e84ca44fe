// Runs the scenarios of node keys that restore or lose the store on PostgreSQL.

import { sharedScene } from '../support/e2e/node-keys/shared-scene.ts';
import { outageScenarios } from '../support/e2e/node-keys/site-scenarios.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

const scene = sharedScene('call-home', 'optional', async () => {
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

outageScenarios(scene);
