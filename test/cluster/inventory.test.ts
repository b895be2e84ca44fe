import { test } from 'vitest';
import { mirrorFleet } from '../support/e2e/inventory-scenario.js';
import { sharedPostgres } from '../support/postgres/fixture.js';

const postgres = sharedPostgres();

test(
  "the example inventory equals a cluster's fleet, also after a member is lost",
  { timeout: 900_000 },
  async () => mirrorFleet((await postgres().createDatabase()).url),
);
