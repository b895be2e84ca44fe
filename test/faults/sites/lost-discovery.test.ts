// Breaks the connections to discovery during provisioning. Every node must be configured exactly once, and
// both ends must detect a dead connection in time.

import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/launch/ports.js';
import type { Stack } from '../../../cli/launch/stack.js';
import { until } from '../../../cli/launch/until.js';
import { startAnotherSwarm } from '../../support/e2e/another-swarm.js';
import { untilCommitted, untilConfirmed } from '../../support/e2e/confirmed.js';
import { LogLines } from '../../support/e2e/log-lines.js';
import { mixedStamps, nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.js';
import { prepareStack, testHelper } from '../../support/e2e/workspace.js';
import type { FaultProxy, ProxyMode } from '../../support/fault-proxy.js';
import { startProxy } from './proxy.js';

/** This many nodes start before the outage, and as many again during it. */
const nodes = 25;

/** The keepalive interval (10 s) plus the ping timeout (5 s). */
const clientNoticesMs = 15_000;
/** The server's keepalive interval (20 s) plus its ping timeout (10 s). */
const serverNoticesMs = 30_000;
/** Allows for timers in other processes and for a busy machine. */
const toleranceMs = 3_000;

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
    tls: 'required',
    helper: `${testHelper('slow-stamped.sh')} 0.2`,
    discovery: { interval: '3s', report_interval: '1s', probe_timeout: '5s' },
    provisioner: { interval: '3s', identify_timeout: '10s', workers: 4, discovery: [watchAddress] },
    swarm: ['--discovery', nodesAddress],
  });
  const proxies = {
    nodes: await startProxy({ listen: nodesAddress, target: `127.0.0.1:${stack.ports.nodes}` }),
    watch: await startProxy({ listen: watchAddress, target: `127.0.0.1:${stack.ports.consumers}` }),
  };
  await stack.startAll();
  return { stack, proxies, log: new LogLines(stack.logFile('provisioner')) };
}

/** Resolves with the milliseconds until the provisioner has logged the event `times` times in total. */
async function untilLoggedTimes({ log }: Site, event: string, times: number): Promise<number> {
  const began = performance.now();
  const condition = () => log.count(`"event":"${event}"`) >= times;
  await until(condition, { what: `${event} is logged ${times} times`, timeoutMs: serverNoticesMs });
  return performance.now() - began;
}

for (const { what, mode, outageMs, noticedWithinMs } of [
  { what: 'are reset', mode: { kind: 'RESET' }, outageMs: 4_000, noticedWithinMs: 0 },
  {
    what: 'drop all traffic',
    mode: { kind: 'BLACK_HOLE' },
    outageMs: 8_000,
    noticedWithinMs: clientNoticesMs,
  },
  {
    what: 'are half-open with the server gone',
    mode: { kind: 'HALF_OPEN', gone: 'SERVER' },
    outageMs: 0,
    noticedWithinMs: clientNoticesMs,
  },
] as const satisfies readonly { mode: ProxyMode; [key: string]: unknown }[]) {
  test(`if connections to discovery ${what}, the watch resumes in time and each node is provisioned once`, async () => {
    const site = await startSite();
    const { stack, proxies } = site;
    await untilCommitted(stack, nodes / 5);

    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set(mode);
    const lostAfter = untilLoggedTimes(site, 'discovery_lost', 1);
    const late = startAnotherSwarm(stack, {
      name: 'late',
      nodes,
      flags: [
        ...['--discovery', proxies.nodes.address],
        ...['--jwt-file', stack.trust?.provisioningToken ?? '', '--share-certificate'],
      ],
    });
    const outageEnd = performance.now() + outageMs;
    await until(() => performance.now() >= outageEnd, {
      what: 'the outage ends',
      timeoutMs: outageMs + 1_000,
    });
    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set({ kind: 'PASS' });

    const tookMs = await lostAfter;
    process.stdout.write(`connections ${what}: detected after ${Math.round(tookMs)} ms\n`);
    expect(tookMs).toBeLessThan(noticedWithinMs + toleranceMs);
    await untilLoggedTimes(site, 'discovery_connected', 2);
    const swarms = [stack, await late];
    await untilConfirmed(stack, 2 * nodes, 60_000);
    for (const swarm of swarms) {
      const states = await nodesOnDisk(swarm);
      expect(stateProblems(states)).toEqual([]);
      expect([...states].filter(([, { configurations }]) => configurations !== 1)).toEqual([]);
      expect(await mixedStamps(swarm, states)).toEqual([]);
    }
    const samples = await stack.metrics('provisioner');
    expect(samples?.sum('slipway_provisioner_discovery_connected')).toBe(1);
    expect(samples?.sum('slipway_provisioner_confirmed_total')).toBe(2 * nodes);
  });
}

test('discovery drops a watcher with a half-open connection within 30 seconds', async () => {
  const site = await startSite();
  const { stack, proxies } = site;
  const watchers = async () => (await stack.metrics('discovery'))?.sum('slipway_discovery_watchers');
  proxies.watch.set({ kind: 'HALF_OPEN', gone: 'CLIENT' });
  const began = performance.now();
  await untilLoggedTimes(site, 'discovery_connected', 2);
  expect(await watchers()).toBe(2);
  await until(async () => (await watchers()) === 1, {
    what: 'discovery drops the watcher',
    timeoutMs: 60_000,
  });
  expect(performance.now() - began).toBeLessThan(serverNoticesMs + toleranceMs);
});
