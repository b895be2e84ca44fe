// The lines to discovery fail while a fleet is provisioned, that of the nodes and that of the provisioner: nobody is
// lost, nobody is configured twice, and whoever talks to nobody finds out in time.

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

/** So many are there before the lines fail, and as many come while they do. */
const nodes = 25;

/** The keepalive interval (10 s) plus the ping timeout (5 s). */
const clientNoticesMs = 15_000;
/** Twenty, and ten more. */
const serverNoticesMs = 30_000;
/** A clock in another process, and a machine that has other things to do. */
const toleranceMs = 3_000;

interface Site {
  readonly stack: Stack;
  /** From the nodes to discovery, and from the provisioner. */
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

/** Resolves with how long it took until the provisioner said the text for so many times. */
async function untilSaidTimes({ log }: Site, text: string, times: number): Promise<number> {
  const began = performance.now();
  const condition = () => log.count(text) >= times;
  await until(condition, { what: `${text}, ${times} times`, timeoutMs: serverNoticesMs });
  return performance.now() - began;
}

const lost = 'lost a discovery service';
const watching = 'watching a discovery service';

for (const { what, mode, outageMs, noticedWithinMs } of [
  { what: 'are reset', mode: { kind: 'RESET' }, outageMs: 4_000, noticedWithinMs: 0 },
  {
    what: 'swallow everything',
    mode: { kind: 'BLACK_HOLE' },
    outageMs: 8_000,
    noticedWithinMs: clientNoticesMs,
  },
  {
    what: 'are half open, discovery being gone',
    mode: { kind: 'HALF_OPEN', gone: 'SERVER' },
    outageMs: 0,
    noticedWithinMs: clientNoticesMs,
  },
] as const satisfies readonly { mode: ProxyMode; [key: string]: unknown }[]) {
  test(`lines to discovery that ${what}: the watch is resumed in time, and all nodes are provisioned, once`, async () => {
    const site = await startSite();
    const { stack, proxies } = site;
    await untilCommitted(stack, nodes / 5);

    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set(mode);
    const lostAfter = untilSaidTimes(site, lost, 1);
    const late = startAnotherSwarm(stack, {
      name: 'late',
      nodes,
      flags: [
        ...['--discovery', proxies.nodes.address],
        ...['--jwt-file', stack.trust?.provisioningToken ?? '', '--share-certificate'],
      ],
    });
    const outageEnd = performance.now() + outageMs;
    await until(() => performance.now() >= outageEnd, { what: 'it is over', timeoutMs: outageMs + 1_000 });
    for (const proxy of [proxies.nodes, proxies.watch]) proxy.set({ kind: 'PASS' });

    const tookMs = await lostAfter;
    process.stdout.write(`lines ${what}: noticed after ${Math.round(tookMs)} ms\n`);
    expect(tookMs).toBeLessThan(noticedWithinMs + toleranceMs);
    await untilSaidTimes(site, watching, 2);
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

test('a watcher that vanished without a word is no watcher any more within half a minute', async () => {
  const site = await startSite();
  const { stack, proxies } = site;
  const watchers = async () => (await stack.metrics('discovery'))?.sum('slipway_discovery_watchers');
  proxies.watch.set({ kind: 'HALF_OPEN', gone: 'CLIENT' });
  const began = performance.now();
  await untilSaidTimes(site, watching, 2);
  expect(await watchers()).toBe(2);
  await until(async () => (await watchers()) === 1, { what: 'it is noticed', timeoutMs: 60_000 });
  expect(performance.now() - began).toBeLessThan(serverNoticesMs + toleranceMs);
});
