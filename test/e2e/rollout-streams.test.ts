// Rolls an update over more nodes than discovery has streams for, with real processes.

import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { collect, KeySite } from '../support/e2e/node-keys/site.ts';

const slowly = { timeout: 200_000, interval: 1_000 };

test('updates the nodes that wait for a stream, and counts only the one that is off as absent', {
  timeout: 500_000,
}, async () => {
  const site = await KeySite.prepare({ node_keys: 'required' });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  const edit = (motd: string) =>
    writeFileSync(
      site.path('profiles.yaml'),
      `profiles: [{ name: all, match: { identity: "*" }, files: [{ path: motd, content: ${motd} }] }]`,
    );
  edit('old');
  site.configure('discovery', {
    report_interval: '5s',
    check_in_interval: '5s',
    max_streams: 2,
    max_nodes: 15,
  });
  await Promise.all([site.startDiscovery(), site.startProvisioner({ profiles: 'profiles.yaml' })]);
  const token = await site.token('mocks', []);
  const swarm = (name: string, count: number) =>
    site.spawn(name, [
      ...['mock-node', '--node-key', '--call-home', '--nodes', String(count), '--identity', `${name}.test`],
      ...['--discovery', `127.0.0.1:${site.ports.nodes}`, '--jwt-file', token],
    ]);
  const off = swarm('off', 1);
  swarm('on', 12);
  const conditions = async () =>
    (await collect(site.client.nodes())).map(({ installation }) => installation?.condition);
  await expect.poll(conditions, slowly).toEqual(Array(13).fill('CURRENT'));
  await off.end();

  edit('new');
  const { code, out } = await site.cli('update', '--all', '--yes', '--json', '--wait', '30s');
  const { id, absent } = JSON.parse(out);
  expect([code, absent]).toEqual([1, [expect.stringContaining('off')]]);
  expect((await site.client.rollout(id)).rollout).toMatchObject({
    state: 'FINISHED',
    succeeded: 12,
    failed: 0,
  });
  await expect.poll(async () => (await site.cli('status')).out, slowly).toContain('(max_nodes)');
});
