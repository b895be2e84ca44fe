// Scenarios for what the views show around a node's findings.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:net';
import { test } from 'vitest';
import { motd, type Scene, SceneNode } from './scene.ts';

export function defineScenarios(currentScene: () => Scene): void {
  test('a rollout names the node that it waits for, until the name is forgotten', async ({
    expect,
    onTestFinished,
  }) => {
    const { site } = currentScene();
    const node = new SceneNode(currentScene(), 'absent.example.net');
    onTestFinished(() => node.remove());
    await node.provision();
    const startRollout = async () =>
      JSON.parse((await site.cli('update', '--match', node.identity, '--yes', '--detach', '--json')).out);
    await node.setProfile(motd('second'));
    node.setFlag('hold');
    const first = await startRollout();
    await expect
      .poll(() => site.run('status'))
      .toContain('It waits for 1 node to finish: absent.example.net');
    node.setFlag('hold', false);
    await expect
      .poll(async () => (await site.cli('rollout', 'show', first.id, '--json')).out)
      .toContain('FINISHED');

    await node.setProfile(motd('third'));
    await node.machine.stop();
    const { id } = await startRollout();
    await expect
      .poll(() => site.run('status'))
      .toContain('It waits for 1 absent node to return: absent.example.net');
    await site.run('identity', 'forget', node.identity);
    expect(await site.run('status')).not.toContain(node.identity);
    await expect
      .poll(async () => (await site.cli('rollout', 'show', id, '--json')).out)
      .toContain('NAME_GONE');
  });

  test('a failed update is no finding if its profile was fixed before it failed', async ({
    expect,
    onTestFinished,
  }) => {
    const { site } = currentScene();
    const node = new SceneNode(currentScene(), 'early.example.net');
    onTestFinished(() => node.remove());
    await node.provision();
    await node.setProfile(motd('wrong'));
    node.setFlag('hold');
    node.setFlag('activate.broken');
    await site.client.update(node.identity);
    await expect.poll(() => site.record(node.identity)).toMatchObject({ update: { state: 'SENT' } });
    await node.setProfile(motd('right'));
    // This filter waits until the node is assessed with the edit.
    await site.run('fleet', '--health', 'waiting');
    node.setFlag('hold', false);
    await expect
      .poll(() => site.record(node.identity))
      .toMatchObject({ update: { state: 'FAILED' }, findings: [{ code: 'OUTDATED' }] });
  });

  test('plan and update warn about a change that is unconfirmed or has failed on another node', async ({
    expect,
    onTestFinished,
  }) => {
    const { site } = currentScene();
    const first = new SceneNode(currentScene(), 'pair-1.example.net');
    const second = new SceneNode(currentScene(), 'pair-2.example.net');
    onTestFinished(() => first.remove().finally(() => second.remove()));
    const match = { identity: 'pair-*' };
    await first.provision({ match });
    await second.boot();
    await expect.poll(() => site.record(second.identity)).toMatchObject({ health: 'WELL' });
    await first.setProfile({ match, ...motd('wrong') });
    const expectWarnings = async () => {
      const warning = `has failed, or has no result yet, on ${first.identity}`;
      await expect.poll(() => site.run('plan', second.identity)).toContain(warning);
      expect(await site.run('update', second.identity, '--dry-run')).toContain(warning);
      expect(await site.run('plan', '--match', 'pair-*')).not.toContain('run: slipway update');
    };
    expect(await site.run('plan', second.identity)).toContain('run: slipway update');

    first.setFlag('hold');
    first.setFlag('activate.broken');
    await site.client.update(first.identity);
    await expectWarnings();
    first.setFlag('hold', false);
    await expect.poll(() => site.record(first.identity)).toMatchObject({ update: { state: 'FAILED' } });
    await expectWarnings();
  });

  test("why suggests a node's full name, and shows its files and facts", async ({
    expect,
    onTestFinished,
  }) => {
    const { site } = currentScene();
    const node = new SceneNode(currentScene(), 'short.example.net');
    onTestFinished(() => node.remove());
    await node.provision();
    expect(await site.cli('why', 'short')).toMatchObject({
      code: 3,
      err: expect.stringContaining('did you mean short.example.net?'),
    });
    expect(await site.cli('update', '--exclude', 'short', '--yes')).toMatchObject({
      code: 2,
      err: expect.stringContaining('did you mean short.example.net?'),
    });
    // The concurrent tests edit the profiles, so a busy provisioner can still be checking this node.
    await expect
      .poll(() => site.run('why', node.identity, '--files', '--facts'))
      .toMatch(/^short.example.net is well\. .*motd.*hostname/);
  });

  test('views and exports have the address of the latest check-in', async ({ expect, onTestFinished }) => {
    const { site } = currentScene();
    const node = new SceneNode(currentScene(), 'moving.example.net');
    const relay = await startRelay(site.ports.nodes);
    onTestFinished(() => node.remove().finally(relay.close));
    await node.provision({}, { discovery: relay.address });
    const exported = () =>
      site.run('fleet', '--match', node.identity, '--format', 'ansible', '--target', 'address');
    expect(await exported()).toContain('127.0.0.21');
    relay.moveTo('127.0.0.22');
    await expect.poll(exported).toContain('127.0.0.22');
    expect(await site.run('why', node.identity, '--verbose')).toContain('address 127.0.0.22');
  });
}

/** Relays connections to a port from a loopback address that can change, as a node's does with DHCP. */
async function startRelay(port: number) {
  let localAddress = '127.0.0.21';
  let open = new AbortController();
  const server = createServer((client) => {
    const upstream = connect({ host: '127.0.0.1', port, localAddress, signal: open.signal });
    client.on('error', () => upstream.destroy());
    upstream.on('error', () => client.destroy());
    client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    moveTo(address: string) {
      open.abort();
      open = new AbortController();
      localAddress = address;
    },
    close() {
      open.abort();
      server.close();
    },
  };
}
