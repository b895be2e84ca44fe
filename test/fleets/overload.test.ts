// Overloads discovery with simultaneous reports, each on its own TLS connection, before and after killing it.

import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import { ReportingFleet } from '../bench/overload/fleet.ts';
import { Observer } from '../bench/overload/observer.ts';
import type { Phase } from '../bench/overload/phase.ts';
import { probeNames } from '../bench/programs/probes.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { size } from './sizes.ts';

const nodes = size('FLEET_NODES', 1_000);

/** About four times the duration on two idle cores. */
const timeoutMs = 180_000;

const outageMs = 20_000;

/** Some leases may expire, because one process simulates thousands of nodes and can send reports late. */
const maxExpiredShare = 0.01;

test(`registers ${nodes} nodes that report at once, also after an outage, and keeps answering operators`, {
  timeout: 2 * timeoutMs + 120_000,
}, async () => {
  const stack = await prepareStack({
    nodes,
    // These nodes have no keys and never answer calls, so the one worker blocks and the other hosts stay queued.
    provisioner: { node_keys: 'optional', workers: 1, identify_timeout: '1d', run_timeout: '1d' },
  });
  let { pid } = await stack.start('discovery');
  await stack.start('provisioner');
  const fleet = await ReportingFleet.prepare(stack, { nodes, tls: true, groups: [] });
  onTestFinished(() => fleet.kill());
  const observer = await Observer.start({ stack, fleet, tls: true, discoveryPid: () => pid });
  onTestFinished(() => observer.kill());
  const untilKnown = async () => {
    const { phase } = await observer.phase(() => observer.known(), nodes, timeoutMs);
    expectServed(phase);
  };

  fleet.begin();
  await untilKnown();
  await stack.end('discovery', 'SIGKILL');
  await observer.phase(async () => 0, undefined, outageMs);
  ({ pid } = await stack.start('discovery'));
  await untilKnown();
  await until(async () => (await observer.hosts()) === nodes, {
    what: 'the provisioner has all nodes in its queue',
    timeoutMs: 30_000,
  });
});

/** Expects all nodes to be known, and all status calls to succeed. The benchmark `overload` measures their latency. */
function expectServed({ known, expired, probes }: Phase): void {
  expect(known).toBe(nodes);
  expect(expired).toBeLessThanOrEqual(Math.ceil(nodes * maxExpiredShare));
  for (const name of probeNames) {
    expect(probes[name].count, name).toBeGreaterThan(0);
    expect(probes[name].failed, name).toBe(0);
  }
}
