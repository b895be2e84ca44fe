// Runs the ownership conformance suite against PostgreSQL.

import { onTestFinished } from 'vitest';
import { PostgresOwnershipStore } from '../../services/provisioner/state/store/postgres/ownership.js';
import { describeOwnershipStore } from '../support/ownership-store-suite.js';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

describeOwnershipStore('the PostgreSQL ownership store', async () => {
  const db = await openTestDatabase((await postgres().createDatabase()).url);
  return {
    connect: async () => {
      const store = await PostgresOwnershipStore.open(db, 90_000);
      onTestFinished(() => store.close());
      return store;
    },
    advance: async (ms) => {
      const earlier = ['renewed_at', 'expires_at', 'steady_since'].map(
        (at) => `${at} = ${at} - $1::interval`,
      );
      await db.query(`update ${db.schema}.members set ${earlier.join()}`, [`${ms} ms`]);
    },
  };
});
