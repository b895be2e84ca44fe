// A node that is not enrolled never checks in, so only its confirmation can tell the site about its services.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { readOrEmpty } from '../../../shared/files/text-file.ts';
import { Machine, routes } from '../../support/e2e/node-keys/machine.ts';
import { KeySite } from '../../support/e2e/node-keys/site.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const patiently = { timeout: 90_000, interval: 200 };
const name = 'shop.example.net';

async function prepareSite(): Promise<KeySite> {
  const site = await KeySite.prepare({ node_keys: 'off', empty_store: 'open', profiles: undefined });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  return site;
}

async function prepareMachine(site: KeySite, isProbed: boolean, options = {}): Promise<Machine> {
  const { closed } = await freePorts(['closed']);
  const unheard = { ...routes.dialled, discovery: `127.0.0.1:${closed}`, ca: site.path('certs/ca.pem') };
  const machine = await Machine.prepare(site, name, { ...(isProbed && unheard), ...options });
  site.configure('discovery', isProbed ? { targets: [machine.address] } : {});
  return machine;
}

/** The hook of the service `shop` hangs while the machine has the file `hang`. */
async function prepare(site: KeySite, isProbed: boolean): Promise<Machine> {
  const machine = await prepareMachine(site, isProbed);
  const activate = `test -e ${site.path('hang')} || exit 0; echo $$ >${site.path('hook.pid')}; exec sleep 300`;
  site.configure(machine.disk, { services: { shop: { paths: [machine.path('node/shop')], activate } } });
  site.reply(name, { files: [{ path: 'shop/conf', content: 'one' }] });
  return machine;
}

test.each([
  ['reports', false],
  ['is probed', true],
])('a node that %s is not well after an interrupted hook', { timeout: 300_000 }, async (_, isProbed) => {
  const site = await prepareSite();
  const machine = await prepare(site, isProbed);
  await site.startDiscovery();
  await site.startProvisioner();
  await machine.start();
  await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'WELL' });

  site.reply(name, { files: [{ path: 'shop/conf', content: 'two' }] });
  writeFileSync(site.path('hang'), '');
  const reprovision = site.cli('reprovision', '--match', name, '--yes');
  await expect.poll(() => readOrEmpty(site.path('hook.pid')), patiently).toMatch(/\n/);
  await machine.stop();
  process.kill(Number(readOrEmpty(site.path('hook.pid'))), 'SIGKILL');
  rmSync(site.path('hang'));
  await machine.start();
  expect(await reprovision).toMatchObject({ code: 1, out: expect.stringContaining('SERVICE_UNVERIFIED') });
  await expect(machine.local('wait')).rejects.toThrow(/needs attention: .*shop/s);

  await machine.stop();
  await site.restartProvisioner();
  const failing = { health: 'FAILING', findings: [{ code: 'SERVICE_UNVERIFIED' }] };
  expect(await site.record(name)).toMatchObject(failing);
  const { out } = await site.cli('why', name);
  expect(out.replaceAll(/\s+/g, ' ')).toContain(`slipway reprovision ${name} --force`);
  expect(out).not.toContain('slipway update');

  await machine.start();
  await site.run('reprovision', name);
  await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'WELL', findings: [] });
  expect((await machine.status())?.serviceProblems).toBeUndefined();
  expect(await machine.local('status')).not.toContain('Problem');
});

test.each([
  ['reports', false],
  ['is probed', true],
])(
  'a node that %s has its finding again after a restore, until --force ends it',
  {
    timeout: 300_000,
  },
  async (_, isProbed) => {
    const site = await prepareSite();
    const machine = await prepareMachine(site, isProbed, { managed: true });
    const shop = { paths: [site.path('shop')], activate: 'true', deactivate: 'exit 1' };
    const files = [{ path: site.path('shop/conf'), content: 'one' }];
    site.reply(name, { files, managed_agent: { services: { shop } } });
    await site.startDiscovery();
    await site.startProvisioner();
    await machine.start();
    await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'WELL' });

    const archive = join(temporaryDirectory(), 'site.tar.gz');
    await site.run('backup', archive, '--site', site.directory);
    const withoutShop = { files: [{ path: 'motd', content: 'hello' }], managed_agent: { services: {} } };
    site.reply(name, withoutShop);
    for (const reason of ['SERVICE_NOT_STOPPED', 'SERVICE_UNREPAIRED']) {
      const result = await site.cli('reprovision', '--all', '--yes');
      expect(result).toMatchObject({ code: 1, out: expect.stringContaining(reason) });
      expect(await site.record(name), reason).toMatchObject({ health: 'FAILING' });
    }

    await machine.stop();
    await site.restore(archive, [machine]);
    if (isProbed)
      expect(await site.record(name)).toMatchObject({
        health: 'WAITING',
        findings: [{ code: 'TARGET_UNCHECKED' }],
      });
    // The restored reply would bring the service back, and its hook would end the finding.
    site.reply(name, withoutShop);
    await machine.start();
    await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'FAILING' });
    // The restored store has the certificate of a reporting node's earlier boot.
    const address = isProbed ? [] : ['--address', '127.0.0.1:0'];
    const forced = await site.cli('reprovision', name, '--force', ...address);
    expect(forced).toMatchObject({ code: 0, err: expect.stringContaining('repairs nothing') });
    await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'WELL' });
    // The wait needs an answer to a report, which a probed node never gets.
    if (!isProbed)
      expect(await machine.local('wait')).toMatch(/is configured.*warning: an earlier run.*shop/s);
    expect(await machine.local('status')).toMatch(/Problem: +in an earlier run, .*shop/);
    await site.run('reprovision', '--all', '--yes');
    await site.restartProvisioner();
    expect(await site.record(name)).toMatchObject({ health: 'WELL', findings: [] });
  },
);

test('apply fails for a changed node with a finding, although it cannot update it', {
  timeout: 120_000,
}, async () => {
  const site = await KeySite.prepare({ node_keys: 'off', empty_store: 'open' }, ['--publish']);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  const machine = await Machine.prepare(site, name, { managed: true });
  const apply = (content: string, services = {}) => {
    const files = [{ path: 'shop' in services ? site.path('shop/conf') : 'motd', content }];
    const profiles = [{ name: 'shop', match: { identity: name }, services, files }];
    writeFileSync(site.path('profiles.yaml'), JSON.stringify({ profiles }));
    return site.cli('apply', site.path('profiles.yaml'), '--yes');
  };
  await site.startDiscovery();
  await site.startProvisioner();
  const shop = { paths: [site.path('shop')], activate: 'true', deactivate: 'exit 1' };
  expect(await apply('one', { shop })).toMatchObject({ code: 0 });
  await machine.start();
  await expect.poll(() => site.record(name), patiently).toMatchObject({ health: 'WELL' });
  expect(await apply('two')).toMatchObject({ code: 0 });
  expect(await site.cli('reprovision', '--all', '--yes')).toMatchObject({ code: 1 });
  expect(await apply('three')).toMatchObject({
    code: 1,
    err: expect.stringContaining(`no update is sent to ${name}`),
  });
});
