// Tests the list of operators' certificates in a cluster.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeOperatorList, siteWithLaptops } from '../support/operator-list-suite.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { describeRenewals } from '../support/renewal-suite.ts';

const postgres = sharedPostgres();
const createDatabase = async () => (await postgres().createDatabase()).url;

describeOperatorList(createDatabase);
describeRenewals(createDatabase);

test("a name covers another member's caller, also while the database is down", async () => {
  const { root, start, add } = await siteWithLaptops(await createDatabase());
  const stayer = await add('stayer');
  const early = await add('early');
  const late = await add('late');
  await start({ SLIPWAY_CLUSTER_NAME: 'a' });
  await stayer.run('identity', 'open', '--yes');
  const b = await start({
    SLIPWAY_CLUSTER_NAME: 'b',
    SLIPWAY_LISTEN: '127.0.0.1:0',
    SLIPWAY_DATA_DIR: join(root, 'b'),
  });
  const atB = ['--provisioner', b.address];
  await expect.poll(async () => (await stayer.run('cluster')).out, { timeout: 60_000 }).toContain(b.address);
  await early.run('identity', 'list', ...atB);
  expect(await stayer.list()).toEqual(['early valid', 'stayer valid']);

  await postgres().stop();
  try {
    expect((await late.run('operator', 'list', ...atB)).code).toBe(0);
    const { code, out, err } = await stayer.run('operator', 'revoke', 'late');
    expect([code, out]).toEqual([
      1,
      expect.stringMatching(/Revoked late .*\nEnforced by member a, member b/),
    ]);
    expect(err).toContain('keys may be missing from the store');
    expect((await late.run('operator', 'list', ...atB)).code).toBe(5);
  } finally {
    await postgres().start();
  }
  const warnings = async () => (await stayer.run('operator', 'list')).err;
  await expect.poll(warnings, { timeout: 60_000, interval: 500 }).toBe('');
  await b.stop();
  expect(await stayer.list()).toEqual(['early valid', 'late revoked', 'stayer valid']);
});
