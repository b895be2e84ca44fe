// Tests `slipway plan` and `slipway update` in a cluster whose rollout loses its terminal and its driver.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { assert, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { scrape } from '../../cli/demo/launch/scrape.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { size } from '../fleets/sizes.ts';
import { Machine, type Route, routes } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const names = ['a', 'b', 'c'];
const workers = 4;
const nodes = size('CLUSTER_NODES', 200);
const selectedRoutes = (['dialled', 'call-home'] as const).filter((route) =>
  (process.env.CLUSTER_ROUTES ?? route).includes(route),
);

/** Mock nodes run no hooks, so the node that sorts first is a real agent. */
const first = 'first.test';
const mocks = Array.from(
  { length: nodes - 1 },
  (_, index) => `node-${String(index + 1).padStart(5, '0')}.test`,
);
const affected = [first, ...mocks.filter((identity) => /[258]\.test$/.test(identity))];

const profiles = `
profiles:
  - name: web
    match: { identity: [${first}, "*[258].test"] }
    certificate: { directory: tls }
    files: [{ path: web.conf, template: web.conf }, { path: motd, template: motd }]
  - name: others
    match: { identity: "*" }
    files: [{ path: motd, template: motd }]
`;

async function startSite(route: Route) {
  const database = await postgres().createDatabase();
  // Few workers and rare reports keep the single process of the mock nodes responsive on a busy machine.
  const site = await KeySite.prepare({
    node_keys: 'required',
    profiles: 'web.yaml',
    interval: '30s',
    workers,
  });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  for (const [name, text] of Object.entries({ 'web.yaml': profiles, 'web.conf': 'old', motd: 'hello' }))
    writeFileSync(site.path(name), text);
  site.configure('discovery', {
    interval: '30s',
    report_interval: '30s',
    check_in_interval: '30s',
    trust_advertised_host: true,
  });
  const startMember = async (name: string) => {
    const { api, monitor } = await freePorts(['api', 'monitor']);
    const cluster = { name, url: database.url, lease: '5s' };
    const own = {
      listen: `127.0.0.1:${api}`,
      monitor_port: monitor,
      data_dir: name,
      empty_store: 'open',
      cluster,
    };
    site.configure('provisioner', own, name);
    const program = site.service('provisioner', name);
    const owned = async () => (await scrape(monitor))?.sum('slipway_provisioner_cluster_partitions_owned');
    await eventually(`the share of ${name}`, async () => (await owned()) === shareOf(name, names).size);
    return { api, program };
  };
  const [members] = await Promise.all([Promise.all(names.map(startMember)), site.startDiscovery()]);

  const { port, monitor } = await freePorts(['port', 'monitor']);
  const swarm = site.spawn('mocks', [
    ...['mock-node', '--node-key', '--nodes', String(mocks.length), '--identity', 'node.test'],
    ...(route === 'dialled' ? ['--listen', `0.0.0.0:${port}`] : ['--call-home-keep-open']),
    // The delay makes it likely that the driver is killed between Configure and Restart.
    ...['--fault', 'restart:delay:300ms'],
    ...['--share-certificate', '--start-within', `${nodes * 20}ms`, '--loglevel', 'debug'],
    ...['--monitor-host', '127.0.0.1', '--monitor-port', String(monitor)],
    ...['--discovery', `127.0.0.1:${site.ports.nodes}`, '--jwt-file', await site.token('mocks', [])],
  ]);
  const activate = `echo $SLIPWAY_RUN_KIND >>${site.path('hooks')}; ! grep broken $SLIPWAY_CONFIG_DIR/web.conf`;
  const hooks = { activate, rollback: 'true' };
  const machine = await (await Machine.prepare(site, first, { ...routes[route], hooks })).start();
  /** A mock node boots again to activate a configuration. */
  const countOnMocks = async () => ({
    configurations: (await scrape(monitor))?.sum('slipway_mock_node_configurations_total'),
    activations: swarm.output
      .split('\n')
      .filter((line) => line.includes('"booted"') && line.includes('"provisioning":false'))
      .map((line) => JSON.parse(line).identity)
      .sort(),
  });
  return { site, members, machine, countOnMocks };
}

test.each(selectedRoutes)(
  `updates the affected ones of ${nodes} %s nodes once, and stops at the first node that breaks`,
  async (route) => {
    const { site, members, machine, countOnMocks } = await startSite(route);
    const [driver, survivor] = members;
    assert(driver && survivor);
    site.connectTo(survivor.api);
    const changes = async () => {
      const { out, code } = await site.cli('plan', '--json');
      const planned: { result: string }[] = JSON.parse(out).nodes;
      expect([code, planned.length]).toEqual([0, nodes]);
      return planned.filter(({ result }) => result !== 'PLAN_RESULT_UNCHANGED');
    };
    const eventsOf = async (type: 'UPDATE_STARTED' | 'UPDATE_CONFIRMED' | 'NODE_CONFIRMED') =>
      (await site.events(type)).map(({ identity }) => identity).sort();
    const expectUpdatedOnce = async () => {
      const activations = [...mocks, ...affected.slice(1)].sort();
      const counts = await countOnMocks();
      expect(counts.activations).toEqual(activations);
      // The next owner stages each interrupted update again, with a new server token. Updates get half the workers.
      const restaged = (counts.configurations ?? 0) - activations.length;
      expect(restaged).toBeGreaterThanOrEqual(0);
      expect(restaged).toBeLessThanOrEqual(workers / 2);
      expect(readFileSync(machine.path('node/web.conf'), 'utf8')).toBe('new');
      expect(await eventsOf('UPDATE_CONFIRMED')).toEqual(affected);
      expect(await eventsOf('NODE_CONFIRMED')).toEqual([first, ...mocks]);
      return counts;
    };
    const hasEveryNodeCheckedIn = async () => {
      const records = await collect(site.client.nodes({ states: ['CONFIRMED'] }));
      return records.filter(({ lastSeenAt }) => lastSeenAt).length === nodes;
    };
    await expect.poll(hasEveryNodeCheckedIn, { timeout: 400_000, interval: 1_000 }).toBe(true);
    expect(await changes()).toEqual([]);

    writeFileSync(site.path('web.conf'), 'new');
    const change = { result: 'PLAN_RESULT_CHANGED', added: [], changed: ['web.conf'], removed: [] };
    expect(await changes()).toMatchObject(affected.map((identity) => ({ identity, ...change })));

    // The member that starts a rollout drives it.
    const command = spawn(process.execPath, [builtFile('cli/main.js'), 'update', '--all', '--yes'], {
      env: { ...process.env, ...site.env, SLIPWAY_PROVISIONER: `127.0.0.1:${driver.api}` },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    onTestFinished(() => void command.kill('SIGKILL'));
    const exited = once(command, 'exit');
    const { id } = await eventually('the rollout', async () => (await site.client.rollouts()).rollouts[0]);
    command.kill('SIGHUP');
    expect(await exited).toEqual([null, 'SIGHUP']);
    await eventually('a third of the updates', async () => {
      return (await eventsOf('UPDATE_STARTED')).length > affected.length / 3;
    });
    await driver.program.end();
    expect((await site.client.rollout(id)).rollout?.state).toBe('RUNNING');

    expect(await site.run('rollout', 'show', id, '--follow')).toContain(
      `${affected.length} nodes: ${affected.length} updated`,
    );
    const updated = await expectUpdatedOnce();
    expect(await eventsOf('UPDATE_STARTED')).toEqual(affected);
    expect(await changes()).toEqual([]);

    writeFileSync(site.path('web.conf'), 'broken');
    const { code, out } = await site.cli('update', '--all', '--yes', '--json', '--max-failures', '5');
    expect([code, JSON.parse(out)]).toMatchObject([
      1,
      {
        results: [{ identity: first, result: 'FAILED', reason: 'ACTIVATION_FAILED' }],
        untouched: affected.slice(1),
      },
    ]);
    expect(await expectUpdatedOnce()).toEqual(updated);
    expect(readFileSync(site.path('hooks'), 'utf8')).toBe('provision\nupdate\nupdate\n');
  },
);
