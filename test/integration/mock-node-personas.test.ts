// Tests the behaviour of each persona over gRPC.

import { PassThrough } from 'node:stream';
import { Metadata, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { MockNodeApp } from '../../services/mock-node/app.ts';
import { loopbackHost } from '../../services/mock-node/swarm/names.ts';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import {
  type AppOptions,
  configureRequest,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  startRegistry,
} from './mock-node-support.ts';

const allPersonas = 'healthy=3,slow=1,dead=2,flapping=1,looping=2,cloned=2,lying=8,ageing=1';
const provisioned = configureRequest({ 'plugin.choria.server.provision': 'false' });

interface Swarm {
  readonly app: MockNodeApp;
  /** Returns clients for all nodes with a persona, optionally of one variant. */
  clients(name: string, kind?: string): NodeClient[];
  client(name: string, kind?: string): NodeClient;
}

async function startSwarm(nodes: number, personas: string, options: AppOptions = {}): Promise<Swarm> {
  const { flags = [], ...others } = options;
  const ours = [`--nodes=${nodes}`, `--personas=${personas}`];
  const app = await startMockNode({ ...others, flags: [...ours, ...flags] });
  const tls = flags.includes('--tls-mode=required');
  const indices = Array.from({ length: nodes }, (_, index) => index);
  const clients = (name: string, kind?: string) =>
    indices
      .filter((index) => {
        const persona = app.personaOf(index)?.persona;
        return persona?.name === name && (kind === undefined || persona.kind === kind);
      })
      .map((index) => new NodeClient(`${loopbackHost(index)}:${app.port}`, '', { tls }));
  return { app, clients, client: (name, kind) => clients(name, kind)[0] ?? expect.fail(`no ${name}`) };
}

test('all nodes report with the persona in their name, and the log shows the counts', async () => {
  const lines = new PassThrough();
  let logged = '';
  lines.on('data', (chunk) => {
    logged += chunk;
  });
  const log = loggerTo(lines, { service: 'mock-node', site: 'default', level: 'info' });
  const registry = await startRegistry();
  await startSwarm(20, allPersonas, { log, flags: ['--discovery', registry.address] });
  const counts = '"healthy":3,"slow":1,"dead":2,"flapping":1,"looping":2,"cloned":2,"lying":8,"ageing":1';
  expect(logged).toContain(counts);
  const names = () => new Set(registry.reports.map(({ identity }) => identity));
  await expect.poll(() => names().size, pollOptions).toBe(19);
  expect([...names()].filter((name) => /^node-000\d\d-dead\.swarm\.local$/.test(name))).toHaveLength(2);
});

describe.each(['insecure', 'required'])('with --tls-mode %s', (mode) => {
  const flags = [`--tls-mode=${mode}`];

  test('dead nodes refuse connections, or never answer', async () => {
    const swarm = await startSwarm(4, 'dead=1,healthy=1', { flags });
    await expect(swarm.client('dead', 'refusing').identify()).rejects.toMatchObject({
      code: status.UNAVAILABLE,
    });
    const call = swarm.client('dead', 'silent').call('Identify', {}, new Metadata(), 500);
    await expect(call).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
    expect(await swarm.client('healthy').identify()).toMatchObject({ provisioning: true });
    // Stopping closes the connections that a silent node holds.
    const held = swarm
      .client('dead', 'silent')
      .call('Identify', {}, new Metadata(), 60_000)
      .catch((error) => error);
    await swarm.client('healthy').identify();
    await swarm.app.stop();
    expect(await held).toMatchObject({ code: status.UNAVAILABLE });
  });
});

test('a slow node delays every call', async () => {
  const slow = (await startSwarm(1, 'slow=1', { random: () => 0.6 })).client('slow');
  const began = performance.now();
  expect(await slow.identify()).toMatchObject({ provisioning: true });
  const identified = performance.now() - began;
  expect(identified).toBeGreaterThanOrEqual(199);
  await slow.call('GetInventory', {}, await slow.metadataFor(newRun()));
  expect(performance.now() - began - identified).toBeGreaterThanOrEqual(398);
});

test('a flapping node keeps rebooting until it is configured', async () => {
  // With this random value, each boot lasts 50 ms instead of the mean of 5 s.
  const swarm = await startSwarm(1, 'flapping=1', { random: () => 0.01 });
  const flapping = swarm.client('flapping');
  const boots = new Set<unknown>();
  const countBoots = async () => {
    await flapping.identify().then(
      ({ boot_id }) => boots.add(boot_id),
      () => {},
    );
    return boots.size;
  };
  await expect.poll(countBoots, pollOptions).toBeGreaterThan(2);
  const configured = async () => {
    const run = newRun();
    await flapping.callAs(run, 'Configure', provisioned).catch(() => {});
    return swarm.app.swarm.counts.CONFIGURED;
  };
  await expect.poll(configured, pollOptions).toBe(1);
});

test('looping nodes refuse to restart, or come back in provisioning mode', async () => {
  const swarm = await startSwarm(2, 'looping=1');
  const [refusing, returning] = [swarm.client('looping', 'refusing'), swarm.client('looping', 'returning')];
  const run = newRun();
  await refusing.callAs(run, 'Configure', provisioned);
  expect(await refusing.refusal(run, 'Restart')).toMatchObject({ reason: 'PROVISIONING_ENABLED' });
  const before = await returning.identify();
  await returning.callAs(run, 'Configure', provisioned);
  await returning.callAs(run, 'Restart');
  const boot = async () => (await returning.identify().catch(() => before)).boot_id;
  await expect.poll(boot, pollOptions).not.toBe(before.boot_id);
  expect(await returning.identify()).toMatchObject({ provisioning: true });
});

test('clones share an identity but have separate disks', async () => {
  const swarm = await startSwarm(2, 'cloned=1');
  const [one, other] = swarm.clients('cloned');
  if (one === undefined || other === undefined) expect.fail('no pair');
  const [first, second] = [await one.identify(), await other.identify()];
  expect(first.identity).toBe('node-00001-cloned.swarm.local');
  expect(second.identity).toBe(first.identity);
  expect(second.boot_id).not.toBe(first.boot_id);
  const run = newRun();
  await one.callAs(run, 'Configure', provisioned);
  await one.callAs(run, 'Restart');
  await expect
    .poll(() => swarm.app.swarm.counts, pollOptions)
    .toMatchObject({ CONFIGURED: 1, PROVISIONING: 1 });
  expect(await other.callAs(newRun(), 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_NONE',
  });
});

test('an ageing node has an old release, and can be upgraded', async () => {
  const ageing = (await startSwarm(1, 'ageing=1', { flags: ['--upgradable=no'] })).client('ageing');
  const old = { version: '0.0.1-old' };
  expect(await ageing.identify()).toMatchObject(old);
  expect(await ageing.callAs(newRun(), 'GetInventory')).toMatchObject({ ...old, upgradable: true });
});

test('lying nodes show the misbehaviour of their variant', async () => {
  const swarm = await startSwarm(8, 'lying=1');
  const lyingNode = (kind: string) => swarm.client('lying', kind);
  const run = newRun();
  await expect(lyingNode('garbage').callAs(run, 'GetInventory')).rejects.toMatchObject({
    code: status.INTERNAL,
  });
  const { identity } = await lyingNode('wrong-identity').identify();
  expect(identity).not.toBe('node-00005-lying.swarm.local');

  const honest = await lyingNode('garbage').callAs(run, 'Configure', provisioned);
  for (const kind of ['wrong-digest', 'wrong-signature']) {
    const { configuration_digest: digest } = await lyingNode(kind).callAs(run, 'Configure', provisioned);
    expect(digest, kind).not.toEqual(honest.configuration_digest);
  }
  const record = await lyingNode('wrong-digest').callAs(run, 'GetRunStatus', { run_id: run.runId });
  expect(record.configuration_digest).not.toEqual(honest.configuration_digest);

  const notRestarting = lyingNode('no-restart');
  await notRestarting.callAs(run, 'Configure', provisioned);
  await notRestarting.callAs(run, 'Restart');
  expect(await notRestarting.identify()).toMatchObject({ provisioning: true });
  await notRestarting.callAs(run, 'GetInventory');
  const nonce = Buffer.alloc(32, 1);
  expect(await lyingNode('short-key').callAs(run, 'GenerateEd25519Key', { nonce })).toMatchObject({
    public_key: expect.objectContaining({ length: 31 }),
  });
});

test("configured faults take precedence over a persona's faults", async () => {
  const flags = ['--fault', 'inventory:error:ABORTED:x1', '--fault', 'inventory:drop-reply:x1'];
  const lyingNode = (await startSwarm(8, 'lying=1', { flags })).client('lying', 'garbage');
  for (const code of [status.ABORTED, status.UNAVAILABLE, status.INTERNAL]) {
    await expect(lyingNode.callAs(newRun(), 'GetInventory')).rejects.toMatchObject({ code });
  }
});
