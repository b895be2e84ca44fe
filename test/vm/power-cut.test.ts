// Cuts the power of a virtual machine while its agent changes it.

import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { buildRelease } from '../support/agent-release.ts';
import { profilesOnly } from '../support/e2e/node-keys/profiled-node.ts';
import { KeySite } from '../support/e2e/node-keys/site.ts';
import { freezeAfterRename, frozen } from './freeze.ts';
import { buildArchive } from './image.ts';
import { Vm } from './vm.ts';

const identity = 'vm-1';
const directory = '/srv/app';
const paths = Array.from({ length: 20 }, (_, index) => `${directory}/file-${10 + index}`);
const allAt = (version: string) => paths.map(() => version).join(' ');

/** An ordinary service that reads the files. It is ordered before the agent only so that the two do not race. */
const reader = {
  '/etc/systemd/system/reader.service': `[Unit]
Before=slipway-agent.service
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo reader sees: $$(cat ${directory}/file-?? 2>/dev/null)'
[Install]
WantedBy=multi-user.target
`,
};

/** Returns the content of each file, as the reader saw it in the latest boot. */
async function seenBy(vm: Vm): Promise<string | undefined> {
  return (await vm.printed(/reader sees: ?(.*)/))[1];
}

function writeProfile(site: KeySite, version: string, settings: object = {}): void {
  const files = paths.map((path) => ({ path, content: `${version}\n` }));
  writeFileSync(
    site.path('profiles.new'),
    stringify({ profiles: [{ name: 'app', match: { identity }, files, ...settings }] }),
  );
  renameSync(site.path('profiles.new'), site.path('profiles.yaml'));
}

async function startSite(): Promise<KeySite> {
  const site = await KeySite.prepare(profilesOnly);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  writeProfile(site, 'old');
  await site.startDiscovery();
  await site.startProvisioner();
  return site;
}

function becomes(site: KeySite, vm: Vm, condition: 'CURRENT' | 'OUTDATED'): Promise<unknown> {
  return vm.until(
    `the condition ${condition}`,
    async () => (await site.record(identity))?.installation?.condition === condition,
  );
}

test('no service sees half an update after a power cut between its renames, and the node returns', async () => {
  const site = await startSite();
  const vm = await Vm.create(site, {
    archive: await buildArchive(site.path('release')),
    agent: { identity, allowed_paths: [directory] },
    // Provisioning renames each file once, so this is the middle of the update.
    files: { ...reader, ...freezeAfterRename(`${directory}/file-`, paths.length * 1.5) },
  });
  vm.boot();
  expect(await seenBy(vm)).toBe('');
  await becomes(site, vm, 'CURRENT');

  writeProfile(site, 'new');
  await becomes(site, vm, 'OUTDATED');
  await site.run('update', '--all', '--yes', '--detach', '--wait', '15m');
  expect((await vm.printed(frozen))[1]).toBe(paths[paths.length / 2 - 1]);
  await vm.cutPower();

  vm.boot();
  expect.soft(await seenBy(vm)).toBeOneOf([allAt('old'), allAt('new')]);
  await becomes(site, vm, 'CURRENT');
  expect(await site.record(identity)).toMatchObject({
    state: 'CONFIRMED',
    installation: { reported: true, modifiedCount: 0 },
  });
  expect(await site.events('NODE_CONFIRMED', identity)).toHaveLength(1);
});

test('an upgrade survives a power cut during its download, and another after its link is switched', async () => {
  const site = await startSite();
  const release = await buildRelease(site.path('next'), 'http://10.0.2.100:8000', '9.0.0');
  let requests = 0;
  const server = createServer(({ url }, response) => {
    const archive = readFileSync(site.path(`next${url}`));
    response.writeHead(200, { 'content-length': archive.length });
    if (++requests > 1) response.end(archive);
    else response.write(archive.subarray(0, archive.length / 2), () => server.emit('stalled'));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const vm = await Vm.create(site, {
    archive: await buildArchive(site.path('release')),
    agent: { identity, managed: true, allowed_paths: [directory] },
    ports: { 8000: (server.address() as AddressInfo).port },
    files: { ...reader, ...freezeAfterRename('/usr/local/lib/slipway-agent/versions/current', 1) },
  });
  vm.boot();
  await becomes(site, vm, 'CURRENT');

  writeProfile(site, 'new', { agent_release: release });
  await becomes(site, vm, 'OUTDATED');
  const stalled = once(server, 'stalled');
  await site.run('update', '--all', '--yes', '--detach', '--wait', '15m');
  await stalled;
  await vm.cutPower();

  vm.boot();
  expect(await seenBy(vm)).toBe(allAt('old'));
  await vm.printed(frozen);
  await vm.cutPower();

  vm.boot();
  expect(await seenBy(vm)).toBe(allAt('new'));
  await vm.until('the new version', async () => (await site.record(identity))?.version === '9.0.0');
  await becomes(site, vm, 'CURRENT');
  expect(await site.events('NODE_CONFIRMED', identity)).toHaveLength(1);
});
