// Rolls an update through a cluster with two discovery instances, while most nodes have no stream and some are off.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { scrape } from '../../cli/demo/launch/scrape.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { size } from '../fleets/sizes.ts';
import { Machine, routes } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const names = ['a', 'b'];
const nodes = size('CLUSTER_NODES', 500);
const [off, streaming] = [Math.ceil(nodes * 0.05), Math.round((nodes * 5) / 12)];
const slowly = { timeout: 400_000, interval: 1_000 };

/** Each member has its own copy of the profiles. */
const profiles = (motd: string) => `
data: rows.csv
profiles: [{ name: all, match: { identity: "*" }, files: [{ path: motd, content: ${motd} }] }]
`;

test(`updates the reachable ones of ${nodes} nodes, and the others when they return`, async () => {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare({ node_keys: 'required', interval: '30s', workers: 10 });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  const second = await freePorts(['nodes', 'watch']);
  const local = (port: number) => `127.0.0.1:${port}`;
  site.configure('discovery', { interval: '30s', report_interval: '15s', check_in_interval: '15s' });
  site.configure('discovery', { listen_nodes: local(second.nodes), listen: local(second.watch) }, 'second');
  site.configure('provisioner', { discovery: [site.ports.watch, second.watch].map(local) });
  writeFileSync(site.path('rows.csv'), 'identity\nrow-1.test\n');
  const edit = (name: string, motd: string) =>
    writeFileSync(site.path(`${name}-profiles.yaml`), profiles(motd));
  const startMember = async (name: string) => {
    const { api, monitor } = await freePorts(['api', 'monitor']);
    const own = {
      listen: local(api),
      monitor_port: monitor,
      data_dir: name,
      empty_store: 'open',
      profiles: `${name}-profiles.yaml`,
    };
    edit(name, 'old');
    site.configure('provisioner', { ...own, cluster: { name, url: database.url } }, name);
    site.service('provisioner', name);
    const owned = async () => (await scrape(monitor))?.sum('slipway_provisioner_cluster_partitions_owned');
    await eventually(`the share of ${name}`, async () => (await owned()) === shareOf(name, names).size);
    site.connectTo(api);
  };
  await Promise.all([
    site.startDiscovery(),
    site.service('discovery', 'second').logged(/"started"/),
    ...names.map(startMember),
  ]);

  const token = await site.token('mocks', []);
  const swarm = (name: string, count: number, port: number, ...flags: string[]) =>
    site.spawn(name, [
      ...['mock-node', '--node-key', '--nodes', String(count), '--identity', `${name}.test`, ...flags],
      ...[
        '--share-certificate',
        '--start-within',
        `${count * 50}ms`,
        '--discovery',
        local(port),
        '--jwt-file',
        token,
      ],
    ]);
  const startAbsent = () => swarm('absent', off, second.nodes, '--call-home', '--dir', site.path('disks'));
  const absent = startAbsent();
  swarm('check-in', nodes - off - streaming, second.nodes, '--call-home');
  swarm('streaming', streaming, site.ports.nodes, '--call-home-keep-open');
  const machine = await (await Machine.prepare(site, 'a-real.test', routes['call-home'])).start();
  const current = async () =>
    (await collect(site.client.nodes())).filter(({ installation }) => installation?.condition === 'CURRENT')
      .length;
  await expect.poll(current, slowly).toBe(nodes + 1);
  await Promise.all([absent.end(), machine.stop()]);

  edit('a', 'new');
  expect(await site.cli('plan')).toMatchObject({
    code: 1,
    err: expect.stringContaining('different profiles'),
  });
  edit('b', 'new');
  const command = site.cli('update', '--all', '--yes', '--json');
  await eventually('the first update', async () => (await site.events('UPDATE_CONFIRMED')).length > 0);
  appendFileSync(site.path('rows.csv'), 'row-2.test\n');
  const { code, out } = await command;
  const { id, ...report } = JSON.parse(out);
  expect([code, report]).toMatchObject([1, { state: 'FINISHED', absent: { length: off + 1 } }]);
  const rollout = async () => (await site.client.rollout(id)).rollout;
  const first = await rollout();
  expect(first).toMatchObject({ succeeded: nodes - off, failed: 0 });
  process.stdout.write(
    `${nodes} nodes took ${(Number(first?.endedAt) - Number(first?.startedAt)) / 1_000} s\n`,
  );

  startAbsent();
  await machine.start();
  await expect
    .poll(rollout, slowly)
    .toMatchObject({ state: 'FINISHED', succeeded: nodes + 1, unfinished: 0 });
  await expect.poll(current, slowly).toBe(nodes + 1);
  expect(readFileSync(machine.path('node/motd'), 'utf8')).toBe('new');

  let changing = 0;
  const widths = [];
  for await (const { type } of site.client.listEvents({
    filter: { types: ['UPDATE_STARTED', 'UPDATE_CONFIRMED'] },
  })) {
    changing += type === 'UPDATE_STARTED' ? 1 : -1;
    widths.push(changing);
  }
  expect(widths).toHaveLength(2 * (nodes + 1));
  expect(Math.max(...widths)).toBeLessThanOrEqual(10);
});
