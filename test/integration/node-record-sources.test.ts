// Tests the node records of nodes that no finished run describes: interrupted runs, sightings that are not admitted,
// and reports about unknown runs.

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import type { ProvisionerApp } from '../../services/provisioner/app.ts';
import { NodeEventType, NodeSource } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { RunStage } from '../../shared/gen/slipway/node/v1/node.ts';
import { newRunId } from '../../shared/model/identity.ts';
import { eventMessage, wireNode } from '../support/fakes/fake-discovery.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { boot } from '../support/node-events.ts';
import { provisionedEvent, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

function run(app: ProvisionerApp, ...argv: readonly string[]) {
  return slipway([...argv, '--insecure', '--provisioner', app.addresses.api ?? '']);
}

async function recordsOf(app: ProvisionerApp) {
  return JSON.parse((await run(app, 'fleet', '--json')).out).records;
}

function recordIn(app: ProvisionerApp, state: string, identity = 'n1.example.net') {
  const isWanted = (record: Record<string, unknown>) =>
    record.identity === identity && record.state === `NODE_STATE_${state}`;
  return until(async () => (await recordsOf(app)).find(isWanted), { what: state, timeoutMs: 20_000 });
}

async function setUp(settings = {}) {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const node = nodes.add('n1.example.net');
  const app = await site.start([discovery.address], settings);
  await discovery.watched(1);
  const wire = wireNode({ identity: node.identity, bootId: node.bootId, address: nodes.addressOf(node) });
  const logged = (name: string) => site.line(({ event }) => event === name);
  return { site, discovery, nodes, node, wire, app, logged };
}

it.each([
  { crash: 'during the run', state: 'RUNNING', hasJournal: true },
  { crash: 'during the run, before its record is written', state: 'RUNNING', hasJournal: false },
  { crash: 'after the run, before its record is written', state: 'AWAITING_CONFIRMATION', hasJournal: false },
])('confirms a static target after a crash $crash', async ({ state, hasJournal }) => {
  const { site, discovery, node, wire, app } = await setUp();
  let reply = () => {};
  if (state === 'RUNNING') node.delays.set('Restart', new Promise((resolve) => (reply = resolve)));
  discovery.send(eventMessage({ node: { ...wire, source: NodeSource.PROBED } }));
  await node.called('Restart');
  await recordIn(app, state);
  // A copy of a live data_dir is what a crash leaves behind. With its mark, it would count as restored.
  const survivor = new Site();
  cpSync(join(site.folder, 'data'), join(survivor.folder, 'data'), {
    recursive: true,
    filter: (path) => !path.includes('events.head'),
  });
  if (!hasJournal) rmSync(join(survivor.folder, 'data/nodes.journal'));
  reply();
  await app.stop();
  node.bootNumber += 1;
  node.stage = RunStage.CONFIRMED;
  node.answers.set('Identify', { provisioning: false });

  const next = await survivor.start([discovery.address]);
  expect(await recordIn(next, 'CONFIRMED')).toMatchObject({ confirmedRunId: node.runId });
});

it("records a restarted static target's next boot after the provisioner has restarted too", async () => {
  const { site, discovery, node, wire, app, logged } = await setUp();
  discovery.send(eventMessage({ node: { ...wire, source: NodeSource.PROBED } }));
  await logged('run_finished');
  node.bootNumber += 1;
  node.stage = RunStage.CONFIRMED;
  node.answers.set('Identify', { provisioning: false });
  await recordIn(app, 'CONFIRMED');
  expect((await run(app, 'restart', node.identity)).code).toBe(0);
  await app.stop();
  node.bootNumber += 1;
  const next = await site.start([discovery.address]);
  await expect.poll(() => recordsOf(next), { timeout: 20_000 }).toMatchObject([{ bootId: node.bootId }]);
});

it('lists a node that is sighted during a pause, and follows it until it is provisioned', async () => {
  const { discovery, node, wire, app } = await setUp();
  await run(app, 'pause');
  discovery.send(eventMessage({ node: { ...wire, labels: { rack: 'r1' } } }));
  expect(await recordIn(app, 'WAITING')).toMatchObject({ address: wire.address, labels: { rack: 'r1' } });
  const { out } = await run(app, 'why', node.identity, '--verbose');
  expect(out).toContain('provisioning to be resumed');
  expect(out).not.toContain('restarted');

  discovery.send(eventMessage({ type: NodeEventType.EXPIRED, node: wire }));
  expect(await recordIn(app, 'FAILED')).toMatchObject({ reason: 'NODE_GONE' });
  discovery.send(eventMessage({ node: wire }));
  expect(await recordIn(app, 'WAITING')).toMatchObject({ reason: '' });

  await run(app, 'resume');
  discovery.send(eventMessage({ node: wire }));
  await recordIn(app, 'AWAITING_CONFIRMATION');
});

it('lists a node that is dropped because the queue is full', async () => {
  const { discovery, nodes, node, app, logged } = await setUp({ workers: 1, queue_limit: 1 });
  let reply = () => {};
  node.delays.set('Restart', new Promise((resolve) => (reply = resolve)));
  for (const each of [node, nodes.add('n2.example.net'), nodes.add('n3.example.net')])
    discovery.send(sighting(nodes, each));
  await logged('host_dropped');
  const states = (await recordsOf(app)).map(({ state }: { state: string }) => state);
  reply();
  expect(states).toEqual(['NODE_STATE_RUNNING', 'NODE_STATE_WAITING', 'NODE_STATE_WAITING']);
});

it("keeps a confirmed node's record if another machine reports an unknown run under its name", async () => {
  const { site, discovery, nodes, node, wire, app, logged } = await setUp();
  discovery.send(sighting(nodes, node));
  await logged('run_finished');
  node.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, node));
  await logged('node_confirmed');
  const before = await recordsOf(app);

  const clone = { ...wire, bootId: boot(9), address: '127.0.0.1:9', labels: { rack: 'other' } };
  discovery.send(eventMessage({ type: NodeEventType.PROVISIONED, node: clone, runId: newRunId() }));
  await site.line(({ event }) => event === 'report_rejected');
  expect(await recordsOf(app)).toEqual(before);
});
