// Breaks the connections to discovery during provisioning. Every node must be confirmed once, and both ends must
// detect a dead connection.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { startAnotherSwarm } from '../../support/e2e/another-swarm.ts';
import { untilCommitted, untilConfirmed } from '../../support/e2e/confirmed.ts';
import { agentFlags } from '../../support/e2e/init-stack.ts';
import { LogLines } from '../../support/e2e/log-lines.ts';
import { filesOfNodes } from '../../support/e2e/node-files.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { profileProblems } from '../../support/e2e/profile-on-disk.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import type { FaultProxy, ProxyMode } from '../../support/fault-proxy.ts';
import { startProxy } from './proxy.ts';

/** This many nodes start before the outage, and as many again during it. */
const nodes = 25;
const workers = 4;

/** Keepalive needs up to 15 s at the provisioner and 30 s at discovery. Without it, they would wait for ever. */
const timeoutMs = 120_000;

interface Site {
  readonly stack: Stack;
  /** The proxies on the nodes' and the provisioner's connections to discovery. */
  readonly proxies: { readonly nodes: FaultProxy; readonly watch: FaultProxy };
  readonly log: LogLines;
}

async function startSite(): Promise<Site> {
  const ports = await freePorts(['nodes', 'watch']);
  const nodesAddress = `127.0.0.1:${ports.nodes}`;
  const watchAddress = `127.0.0.1:${ports.watch}`;
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '3s', report_interval: '1s', probe_timeout: '5s' },
    provisioner: { interval: '3s', confirm_timeout: '20s', workers, discovery: [watchAddress] },
    swarm: ['--discovery', nodesAddress, '--fault', 'inventory:delay:200ms'],
  });
  const proxies = {
    nodes: await startProxy({ listen: nodesAddress, target: `127.0.0.1:${stack.ports.nodes}` }),
    watch: await startProxy({ listen: watchAddress, target: `127.0.0.1:${stack.ports.consumers}` }),
  };
  await stack.startAll();
  return { stack, proxies, log: new LogLines(stack.logFile('provisioner')) };
}

/** Resolves when the provisioner has logged the event `times` times in total. */
async function untilLoggedTimes({ log }: Site, event: string, times: number): Promise<void> {
  const condition = () => log.count(`"event":"${event}"`) >= times;
  await until(condition, { what: `${event} is logged ${times} times`, timeoutMs });
}

for (const { what, mode, outageMs } of [
  { what: 'are reset', mode: { kind: 'RESET' }, outageMs: 4_000 },
  {
    what: 'drop all traffic',
    mode: { kind: 'BLACK_HOLE' },
    outageMs: 8_000,
  },
  {
    what: 'are half-open with the server gone',
    mode: { kind: 'HALF_OPEN', gone: 'SERVER' },
    outageMs: 0,
  },
] as const satisfies readonly { mode: ProxyMode; [key: string]: unknown }[]) {
  // Only a reset is detected without waiting for keepalive.
  const tags = mode.kind === 'RESET' ? [] : ['extended'];
  test(`if connections to discovery ${what}, the watch resumes and each node is confirmed once`, {
    tags,
  }, async () => {
    const site = await startSite();
    const { stack, proxies } = site;
    await untilCommitted(stack, nodes / 5);

    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set(mode);
    const late = startAnotherSwarm(stack, {
      name: 'late',
      nodes,
      flags: [
        ...agentFlags(),
        ...['--discovery', proxies.nodes.address],
        ...['--jwt-file', stack.trust?.provisioningToken ?? '', '--share-certificate'],
      ],
    });
    await sleep(outageMs);
    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set({ kind: 'PASS' });

    await untilLoggedTimes(site, 'discovery_lost', 1);
    await untilLoggedTimes(site, 'discovery_connected', 2);
    const swarms = [stack, await late];
    await untilConfirmed(stack, 2 * nodes, timeoutMs);
    for (const swarm of swarms) {
      const states = await nodesOnDisk(swarm);
      expect(stateProblems(states)).toEqual([]);
      // The outage also cuts the tunnels, so a run that it caught between Configure and Restart is repeated.
      const repeated = [...states.values()].filter(({ configurations }) => configurations !== 1);
      expect(repeated.length).toBeLessThanOrEqual(swarm === stack ? workers : 0);
      for (const { runs } of repeated) expect(runs.map(({ stage }) => stage)).toContain('CONFIGURED');
      expect(profileProblems(stack, filesOfNodes(swarm))).toEqual([]);
    }
    const samples = await stack.metrics('provisioner');
    expect(samples?.sum('slipway_provisioner_discovery_connected')).toBe(1);
    expect(samples?.sum('slipway_provisioner_confirmed_total')).toBe(2 * nodes);
  });
}

test('discovery drops a watcher with a half-open connection', { tags: 'extended' }, async () => {
  const site = await startSite();
  const { stack, proxies } = site;
  const watchers = async () => (await stack.metrics('discovery'))?.sum('slipway_discovery_watchers');
  proxies.watch.set({ kind: 'HALF_OPEN', gone: 'CLIENT' });
  await untilLoggedTimes(site, 'discovery_connected', 2);
  expect(await watchers()).toBe(2);
  await until(async () => (await watchers()) === 1, {
    what: 'discovery drops the watcher',
    timeoutMs,
  });
});
