// Tests a production site whose database is emptied, or fails over.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { loseAndRestore, openWithNode, productionSite } from '../support/e2e/production-site.ts';
import { startService } from '../support/e2e/site-processes.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

test('an empty database gives no name away, and its backup brings the node back', {
  timeout: 400_000,
}, async () => {
  const { name, url } = await postgres().createDatabase();
  const site = await productionSite(url);
  await loseAndRestore(site, async () => {
    await postgres().sql(name, 'drop schema slipway_prod cascade');
    rmSync(join(site.site, 'data'), { recursive: true });
  });
});

test('the members of a restored cluster keep working through a failover', { timeout: 400_000 }, async () => {
  const { name } = await postgres().createDatabase();
  const { database, api } = await freePorts(['database', 'api']);
  const routeTo = (port: number) =>
    FaultProxy.start({ listen: `127.0.0.1:${database}`, target: `127.0.0.1:${port}` });
  let proxy = await routeTo(postgres().port);
  onTestFinished(() => proxy[Symbol.asyncDispose]());
  const site = await productionSite(postgres().url(name, database));
  const { root, file, keyFile, ok, json, hasProblems, apply } = site;
  const { services } = await openWithNode(site);
  await services.provisioner.stop();
  const moved = join(root, 'moved');
  await ok('restore', file, moved, '--force', '--identity', keyFile);
  await ok('context', 'use', 'moved');
  const members = [
    startService('provisioner', moved, { SLIPWAY_CLUSTER_NAME: 'a' }),
    startService('provisioner', moved, {
      SLIPWAY_CLUSTER_NAME: 'b',
      SLIPWAY_LISTEN: `127.0.0.1:${api}`,
      SLIPWAY_DATA_DIR: join(root, 'b'),
    }),
  ];
  const reopen = async () => {
    await hasProblems(['ENROLMENT_CLOSED']);
    await apply();
    await ok('identity', 'open', '--yes');
    await hasProblems([]);
    await site.renews('real');
  };
  await reopen();

  await using standby = await postgres().createStandby();
  await proxy[Symbol.asyncDispose]();
  await standby.sql('postgres', 'select pg_promote()');
  proxy = await routeTo(standby.port);
  await reopen();
  expect((await json('status')).cluster.members).toMatchObject(
    members.map(() => ({ status: { ready: true } })),
  );
  expect(members.map((member) => member.output()).join()).toContain('event_log_replaced');
});
