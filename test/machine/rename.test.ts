// Renames a machine with systemd through its profile. It tests HEAD, so commit your changes first.

import { cpSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { releaseFolder } from '../support/release-folder.ts';
import { blocksOf, useMachines } from './machines.ts';

const block = blocksOf(projectRoot(), 'docs/tutorial.md');
const identity = 'web-1.slipway.test';
const { site, release, machine, serve, boot, ready, confirmed } = useMachines('rename');
const web = machine('web-1');

async function apply(settings: object, flags = '') {
  const certificate = { directory: 'tls', lifetime: '2m' };
  const profiles = [{ name: 'web', match: { identity }, certificate, ...settings }];
  await site.writeFile('/root/checkout/profiles.yaml', JSON.stringify({ profiles }));
  await site.run(`slipway apply /root/checkout --yes ${flags}`);
}

async function reboot() {
  await web.powerOff();
  await web.powerOn();
}

const certificate = 'openssl x509 -in /etc/slipway/node/tls/cert.pem -noout';
const nodeKey = () => web.run('sha256sum /var/lib/slipway-agent/node-key.json');

async function expectRenewalAsOldNode(hostname: string, key: string) {
  expect(await web.run('hostname')).toBe(hostname);
  const serial = await web.run(`${certificate} -serial`);
  await web.waitFor(`${certificate} -serial | grep -vx ${serial}`);
  expect(await web.run(`${certificate} -ext subjectAltName`)).toContain(`DNS:${identity}`);
  expect(await nodeKey()).toBe(key);
  expect(await site.run('slipway fleet')).not.toContain('shop');
}

beforeAll(async () => {
  cpSync(await releaseFolder(), release, { recursive: true });
  await site.start();
  await site.runOnline(block('npm install'));
  await serve(block('python3'));
  await site.run(`mkdir /root/checkout; ${block('slipway init')}`);
  await ready();
  await apply({});
  await site.run(block('slipway user-data --uses'));
  await boot(web);
  await confirmed('web-1');
  await web.run(`umount /etc/hostname; echo ${identity} >/etc/hostname; touch /own-hostname`);
}, 1_500_000);

test('a node reboots with a delivered /etc/hostname, and renews under its old name', async () => {
  const key = await nodeKey();
  await apply({
    files: [{ path: '/etc/hostname', content: '# From the site\nshop-a1.slipway.test\n' }],
    services: { name: { paths: ['/etc'] } },
  });
  expect(await web.run('hostname')).toBe(identity);
  await reboot();
  await expectRenewalAsOldNode('shop-a1.slipway.test', key);
}, 300_000);

test('a node reboots during the hook that renames it, and renews under its old name', async () => {
  const key = await nodeKey();
  // Without the agent, nothing records the name before the reboot.
  const activate = 'kill -STOP $PPID; echo shop-b2 >/etc/hostname; sleep 300';
  // Without a check, the interrupted hook would leave the finding SERVICE_UNVERIFIED.
  const check = 'grep -qx shop-b2 /etc/hostname';
  await apply(
    {
      files: [{ path: '/etc/shop/id', content: 'b2' }],
      services: { name: { paths: ['/etc/shop'], activate, check } },
    },
    '--detach',
  );
  await web.waitFor('grep -q shop-b2 /etc/hostname');
  await web.cutPower();
  await web.powerOn();
  await expectRenewalAsOldNode('shop-b2', key);
  expect(await web.run('cat /etc/shop/id')).toBe('b2');
}, 300_000);

test('the same disk under any other name is a new node', async () => {
  const key = await nodeKey();
  await apply({
    files: [{ path: '/etc/hostname', content: 'shop-c3\n' }],
    services: { name: { paths: ['/etc'] } },
  });
  await web.run('echo copy.slipway.test >/etc/hostname');
  await reboot();
  await site.waitFor('slipway fleet | grep -q copy.slipway.test');
  expect(await nodeKey()).not.toBe(key);
  expect(await web.succeeds('test -e /etc/slipway/node/tls/key.pem')).toBe(false);

  await apply({ match: { identity: '*.slipway.test' }, services: { name: { paths: ['/etc'] } } }, '--detach');
  await web.waitFor(`${certificate} -ext subjectAltName | grep -q DNS:copy`);
  expect(await web.run('cat /etc/hostname')).toBe('copy.slipway.test');
}, 300_000);
