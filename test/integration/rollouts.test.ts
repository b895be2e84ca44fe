// Tests rollouts with a real provisioner, a fake discovery service and fake nodes, across a restart.

import { cpSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../client/index.ts';
import { Transport } from '../../client/transport.ts';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { boot } from '../support/node-events.ts';
import { provisionedEvent, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

it('continues a rollout after a restart, and lets an operator stop and resume it', async () => {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const all = ['n1', 'n2', 'n3'].map((name) => nodes.add(name));
  const app = await site.start([discovery.address], { token: 's3cret' });
  const address = app.addresses.api ?? '';
  const run = (...argv: string[]) => slipway([...argv, '--insecure', '--provisioner', address]);
  const reboot = (index: number) => {
    const node = all[index] as (typeof all)[number];
    node.bootNumber += 1;
    node.answers.set('Identify', { provisioning: false });
    discovery.send(provisionedEvent(nodes, node));
  };
  const logged = (name: string, index: number) =>
    site.line(({ event, identity }) => event === name && identity === all[index]?.identity);
  await discovery.watched(1);
  for (const [index, node] of all.entries()) {
    discovery.send(sighting(nodes, node));
    await logged('run_finished', index);
    reboot(index);
    await logged('node_confirmed', index);
    node.calls.length = 0;
  }

  const id = (await run('restart', '--all', '--yes', '--batch', '1', '--detach')).out.trim();
  await logged('restart_requested', 0);
  await app.stop();
  await site.start([discovery.address], { token: 's3cret', listen: address });
  await discovery.watched(2);
  reboot(0);
  await logged('restart_requested', 1);
  const stopped = await run('rollout', 'stop', id);
  expect(stopped.out).toContain('3 nodes: 1 restarted, 1 unfinished, 1 untouched');
  expect(stopped.out).toContain(`  slipway rollout resume ${id}\n`);
  expect((await run('rollout')).out).toMatch(
    new RegExp(`^${id.slice(0, 13)} +Restart of 3 nodes +127.0.0.1 .* incomplete$`, 'm'),
  );
  expect(JSON.parse((await run('rollout', 'show', id.slice(0, 13), '--json')).out)).toMatchObject({
    state: 'STOPPED',
    results: [{ result: 'SUCCEEDED' }, { result: 'UNFINISHED' }],
    untouched: ['n3'],
  });
  const needsFollowUp = async () =>
    JSON.parse((await run('rollout', '--json')).out).rollouts[0].needsFollowUp;
  expect(await needsFollowUp()).toBe(true);
  expect((await run('rollout', 'stop', id, '--abandon')).code).toBe(0);
  expect(await needsFollowUp()).toBe(false);
  void logged('restart_requested', 2).then(() => reboot(2));
  expect(await run('rollout', 'resume', id)).toMatchObject({
    code: 1,
    out: expect.stringContaining('2 restarted, 1 unfinished'),
  });

  // A repeated request names the boot that it is for.
  const settings = { peer: 'provisioner', addresses: [address], tls: undefined } as const;
  const transport = await Transport.open(settings, { nameOf: String, warn: () => {} });
  onTestFinished(() => transport.close());
  const repeated = transport.call(
    FleetServiceService.restartNode,
    { identity: 'n1', address: '', ifBootId: boot(2) },
    30_000,
  );
  await expect(repeated).rejects.toMatchObject({ reason: 'BOOT_CHANGED' });
  expect(all.map(({ calls }) => calls.filter((call) => call === 'Restart').length)).toEqual([1, 1, 1]);

  const client = connect({ provisioner: address, insecure: true, env: {} });
  onTestFinished(() => client.close());
  const commands = [];
  for await (const event of client.listEvents())
    if (event.type === 'OPERATOR_COMMAND') commands.push(event.operatorCommand);
  expect(commands.slice(0, 2)).toMatchObject(Array(2).fill({ action: 'RESTART', by: '127.0.0.1' }));
  const { rollout } = await client.startRollout('SHUTDOWN', ['N1', 'n1'], { wait: 30_000 });
  expect(rollout).toMatchObject({ state: 'RUNNING', nodes: 1, batchSize: 10, wait: 30_000 });
  expect((await run('rollout', 'show', rollout?.id ?? '', '--follow')).code).toBe(0);
  expect((await client.rollouts()).rollouts).toMatchObject([{ succeeded: 1 }, { id, state: 'FINISHED' }]);
  await expect(client.startRollout('RESTART', [])).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect([(await run('rollout', 'show', 'x')).code, (await run('rollout', 'stop', boot(1))).code]).toEqual([
    2, 3,
  ]);
});

it('stops a rollout if the whole data_dir is restored from a copy', async () => {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const node = nodes.add('n1');
  const app = await site.start([discovery.address], { token: 's3cret' });
  const address = app.addresses.api ?? '';
  const run = (...argv: string[]) => slipway([...argv, '--insecure', '--provisioner', address]);
  await discovery.watched(1);
  discovery.send(sighting(nodes, node));
  await site.line(({ event }) => event === 'run_finished');
  // The node never confirms, so the rollout keeps running.
  const id = (await run('provision', '--all', '--yes', '--detach')).out.trim();
  await app.stop();

  const data = join(site.folder, 'data');
  renameSync(data, `${data}.backup`);
  cpSync(`${data}.backup`, data, { recursive: true, preserveTimestamps: true });
  await site.start([discovery.address], { token: 's3cret', listen: address });
  expect(await site.line(({ event }) => event === 'rollout_ended')).toMatchObject({
    rollout: id,
    reason: 'RESTORED',
  });
});

it('starts a rollout that needs several requests, and keeps it across a restart', {
  timeout: 120_000,
}, async () => {
  const site = new Site();
  const discovery = await startDiscovery();
  const app = await site.start([discovery.address]);
  const address = app.addresses.api ?? '';
  const client = connect({ provisioner: address, insecure: true, env: {} });
  onTestFinished(() => client.close());
  await client.pause();
  const names = Array.from({ length: 200_001 }, (_, index) => `N${900_000 - index}`);
  const { rollout } = await client.startRollout('REPROVISION', [...names, 'n900000']);
  expect(rollout).toMatchObject({ state: 'RUNNING', nodes: 200_001 });
  await app.stop();
  await site.start([discovery.address], { listen: address });
  await expect
    .poll(() => client.untouchedNodes(rollout?.id ?? '', 199_999), { timeout: 30_000 })
    .toEqual({ identities: ['n899999', 'n900000'] });
});
