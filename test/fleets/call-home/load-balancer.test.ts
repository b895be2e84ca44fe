import { spawn, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { isReady, scrape } from '../../../cli/demo/launch/scrape.ts';
import { launch } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { identityOf } from '../../../services/mock-node/swarm/names.ts';
import { FleetServiceClient } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { ProvisionerServiceClient } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { withClient } from '../../bench/sides/provision/connections.ts';
import { startAnotherSwarm } from '../../support/e2e/another-swarm.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { agentFlags } from '../../support/e2e/init-stack.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';

const nodes = 40;
const timeoutMs = 200_000;

/** Starts HAProxy with the settings from the guide, but in round-robin mode, because all nodes have one address. */
function startHaproxy(stack: Stack, port: number, backends: readonly [number, number]): void {
  const guide = readFileSync(join(projectRoot(), 'docs/guides/add-machines.md'), 'utf8');
  const settings = (/```haproxy\n(.*?)```/s.exec(guide)?.[1] ?? '')
    .replace('bind :7410', `bind 127.0.0.1:${port}`)
    .replace('10.0.0.11:7410', `127.0.0.1:${backends[0]}`)
    .replace('10.0.0.12:7410', `127.0.0.1:${backends[1]}`)
    .replace(/maxconn \d+/, 'maxconn 400');
  const file = join(stack.directory, 'haproxy.cfg');
  writeFileSync(file, settings);
  expect(spawnSync('haproxy', ['-c', '-f', file]).status).toBe(0);
  writeFileSync(file, settings.replace('balance source', 'balance roundrobin'));
  const haproxy = spawn('haproxy', ['-db', '-f', file], { stdio: 'ignore' });
  onTestFinished(() => void haproxy.kill('SIGKILL'));
}

test('direct and call-home nodes are provisioned and operated through HAProxy with two discovery instances', async ({
  skip,
}) => {
  if (spawnSync('haproxy', ['-v']).error !== undefined) skip('haproxy is not installed');
  const ports = await freePorts(['balancer', 'nodes', 'consumers', 'monitor']);
  const viaBalancer = ['--discovery', `127.0.0.1:${ports.balancer}`];
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '5s', report_interval: '2s' },
    provisioner: { interval: '5s' },
    swarm: [...viaBalancer, '--streams-per-connection', '1'],
  });
  const settingsOf = (service: 'discovery' | 'provisioner') =>
    parse(readFileSync(stack.configFile(service), 'utf8'));
  const discovery = [stack.ports.consumers, ports.consumers].map((port) => `127.0.0.1:${port}`);
  writeFileSync(stack.configFile('provisioner'), stringify({ ...settingsOf('provisioner'), discovery }));
  const config = join(stack.directory, 'discovery-2.yaml');
  const listeners = {
    listen: discovery[1],
    listen_nodes: `127.0.0.1:${ports.nodes}`,
    monitor_port: ports.monitor,
  };
  writeFileSync(config, stringify({ ...settingsOf('discovery'), ...listeners }));
  const logFile = join(stack.directory, 'discovery-2.log');
  const second = await launch({ service: 'discovery', args: ['--config', config], logFile });
  onTestFinished(async () => void (await second.end('SIGKILL')));
  await stack.start('discovery');
  await until(() => isReady(ports.monitor), { what: 'the second discovery is ready', timeoutMs });
  startHaproxy(stack, ports.balancer, [stack.ports.nodes, ports.nodes]);
  await stack.start('provisioner');
  await stack.start('mock-node');
  const token = ['--jwt-file', stack.trust?.provisioningToken ?? ''];
  await startAnotherSwarm(stack, {
    name: 'direct',
    nodes,
    flags: [...agentFlags('dialled'), ...viaBalancer, ...token],
  });

  await untilConfirmed(stack, 2 * nodes, timeoutMs);
  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  expect([...states.values()].map(({ configurations }) => configurations)).toEqual(Array(nodes).fill(1));
  const runs = await stack.metrics('provisioner');
  expect(runs?.sum('slipway_provisioner_runs_total', { outcome: 'PROVISIONED' })).toBe(2 * nodes);
  for (const port of [stack.ports.discoveryMonitor, ports.monitor]) {
    expect((await scrape(port))?.sum('slipway_discovery_tunnels_opened_total')).toBeGreaterThan(0);
  }

  // Half of the nodes must be found at another instance than the one that sighted them.
  await second.end('SIGKILL');
  const untilAllHeld = () =>
    until(
      async () =>
        (await stack.metrics('discovery'))?.sum('slipway_discovery_streams', { pool: 'KEEP_OPEN' }) === nodes,
      { what: `all streams at the first instance (${stack.directory})`, timeoutMs },
    );
  await untilAllHeld();
  const requests = Array.from({ length: nodes }, (_, index) => ({
    identity: identityOf('node.swarm.local', index) ?? '',
    address: '',
  }));
  await withClient(ProvisionerServiceClient, stack, 'provisioner', true, (client) =>
    Promise.all(
      requests.map((request) => callUnary(client.reprovisionHost.bind(client), request, { timeoutMs })),
    ),
  );
  await untilConfirmed(stack, 3 * nodes, timeoutMs);

  // A restart gives the node a new boot and certificate, which the next command must use.
  await withClient(FleetServiceClient, stack, 'provisioner', true, async (client) => {
    const [request = { identity: '', address: '' }] = requests;
    const restarted = await callUnary(client.restartNode.bind(client), request, { timeoutMs });
    const shutDown = () => callUnary(client.shutdownNode.bind(client), request, { timeoutMs });
    await expect.poll(shutDown).toMatchObject({ bootId: expect.not.stringMatching(restarted.bootId) });
  });
  await until(
    async () => (await stack.metrics('mock-node'))?.sum('slipway_mock_node_nodes', { mode: 'stopped' }) === 1,
    {
      what: 'the node has stopped',
      timeoutMs,
    },
  );
});
