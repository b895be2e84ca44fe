// Tests that real agents keep renewing after a cluster's database is restored from a dump.

import { X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { type TestContext, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { scrape } from '../../cli/demo/launch/scrape.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { routes } from '../support/e2e/node-keys/machine.ts';
import { ProfiledNode, profilesOnly } from '../support/e2e/node-keys/profiled-node.ts';
import { eventually, type Program } from '../support/e2e/node-keys/program.ts';
import { KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const names = ['a', 'b'];

function startMembers(site: KeySite, url: string): Promise<Program[]> {
  return Promise.all(
    names.map(async (name) => {
      const { api, monitor } = await freePorts(['api', 'monitor']);
      const own = { listen: `127.0.0.1:${api}`, monitor_port: monitor, data_dir: name, empty_store: 'open' };
      site.configure('provisioner', { ...own, cluster: { name, url, lease: '10s' } }, name);
      const program = site.service('provisioner', name);
      const owned = async () => (await scrape(monitor))?.sum('slipway_provisioner_cluster_partitions_owned');
      await eventually(`the share of ${name}`, async () => (await owned()) === shareOf(name, names).size);
      site.connectTo(api);
      return program;
    }),
  );
}

async function restoreDump(database: string, dump: string): Promise<void> {
  await postgres().sql(database, 'alter schema slipway_default rename to slipway_replaced');
  await postgres().restore(database, dump, ['--single-transaction']);
  await postgres().sql(database, 'drop schema slipway_replaced cascade');
}

async function renewAfterRestore({ expect, onTestFinished }: TestContext, mode: 'stopped' | 'running') {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare(profilesOnly);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  const [members] = await Promise.all([startMembers(site, database.url), site.startDiscovery()]);
  // The certificates are renewed together with the token, which can have a shorter lifetime.
  const profile = { server_claims: { exp: 60 } };
  const nodes = await Promise.all([
    ProfiledNode.provision(site, 'updated.test', profile),
    ProfiledNode.provision(site, 'absent.test', profile),
    ProfiledNode.provision(site, 'dialled.test', profile, routes.dialled),
    ProfiledNode.provision(site, 'check-in.test', profile, { call_home_keep_open: false }),
  ]);
  const [updated, ...others] = nodes;
  const [absent] = others;
  for (const member of members) expect(member.output).toContain('node_confirmed');

  const dump = await postgres().dump(database.name);
  await updated.edit('released');
  await updated.update();
  // A deleted key brings the first renewal forward. The one after the restore starts when it is due.
  const renew = (node: ProfiledNode) => node.renews(() => rmSync(node.path('tls/key.pem')));
  await Promise.all(nodes.map(renew));
  await Promise.all(nodes.map((node) => node.edit('unreleased')));

  await absent.machine.stop();
  if (mode === 'stopped') await Promise.all(members.map((member) => member.end('SIGTERM')));
  await restoreDump(database.name, dump);
  if (mode === 'stopped') {
    // Discovery would otherwise repeat the absent node's last check-in, which is newer than the dump.
    await site.discovery.end('SIGTERM');
    await Promise.all([site.startDiscovery(), startMembers(site, database.url)]);
    await expect
      .poll(async () => (await site.record(absent.identity))?.findings.map(({ code }) => code))
      .toContain('NOT_SEEN_SINCE_RESTORE');
  } else {
    await Promise.any(members.map((member) => member.logged(/event_log_replaced/)));
  }

  await Promise.all(
    nodes.map(async (node) => {
      const { tls, ssh } = node.certificates;
      if (node === absent) await node.machine.start();
      await eventually(
        `new certificates on ${node.identity}`,
        () => node.certificates.tls !== tls && node.certificates.ssh !== ssh && node.keysMatch,
      );
      await eventually(`the new certificate in the record of ${node.identity}`, async () => {
        const { credentials = [] } = (await site.record(node.identity))?.installation ?? {};
        const recorded = credentials.find(({ kind }) => kind === 'TLS_CERTIFICATE')?.expiresAt;
        return Number(recorded) === Date.parse(new X509Certificate(node.certificates.tls).validTo);
      });
    }),
  );
  expect(nodes.map((node) => node.read('motd'))).toEqual(['released', 'first', 'first', 'first']);
  await Promise.all([updated.becomes('UNKNOWN'), ...others.map((node) => node.becomes('OUTDATED'))]);
  await expect.poll(() => updated.plan()).toMatchObject({ result: 'UNKNOWN', reason: 'NO_DELIVERY' });

  expect(await site.cli('update', '--all', '--yes')).toMatchObject({
    code: 1,
    out: expect.stringMatching(/updated\.test failed: CONTENT_UNKNOWN/),
  });
  expect(nodes.map((node) => node.read('motd'))).toEqual([
    'released',
    'unreleased',
    'unreleased',
    'unreleased',
  ]);
  expect(await site.run('identity', 'open', '--yes')).toContain(
    'slipway update updated.test Enrolment is open',
  );
  await updated.update();
  for (const node of nodes) {
    await node.becomes('CURRENT');
    expect(node.read('motd')).toBe('unreleased');
    expect(await site.events('NODE_CONFIRMED', node.identity)).toHaveLength(1);
  }
}

test.concurrent('nodes renew after a restore, and get other files only from an update', (context) =>
  renewAfterRestore(context, 'stopped'));

test.concurrent('nodes renew after a restore under running members', { tags: 'extended' }, (context) =>
  renewAfterRestore(context, 'running'),
);

test('a node that joined after the dump keeps its files under running members', { tags: 'extended' }, async ({
  expect,
  onTestFinished,
}) => {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare(profilesOnly);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  await Promise.all([startMembers(site, database.url), site.startDiscovery()]);
  await ProfiledNode.provision(site, 'early.test');
  const dump = await postgres().dump(database.name);
  const late = await ProfiledNode.provision(site, 'late.test');
  await late.edit('older');
  await restoreDump(database.name, dump);

  await expect
    .poll(async () => (await site.record(late.identity))?.findings.map(({ code }) => code))
    .toContain('CONTENT_UNKNOWN');
  expect(await site.cli('update', '--all', '--yes')).toMatchObject({ code: 1 });
  expect(late.read('motd')).toBe('first');
});
