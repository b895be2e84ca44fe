// Runs `init --production --systemd` and `restore --systemd` on a machine with systemd.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.js';
import { Container, docker } from './container.js';

const network = `slipway-production-${process.pid}`;
const site = new Container({
  target: 'site',
  network,
  hostname: 'site.slipway.test',
  mounts: [`${projectRoot()}:/opt/slipway`],
});
const init = 'slipway init /etc/slipway --host site.slipway.test --production --systemd';

beforeAll(async () => {
  await docker('network', 'create', '--internal', network);
  await site.start();
});

afterAll(async () => {
  await site.remove();
  await docker('network', 'rm', network);
});

test('init returns when the services answer, and opens the new store', async () => {
  expect(await site.run(`${init} --name east`)).not.toContain('identity open');
  expect(await site.run('slipway identity open')).toBe('Enrolment was already open.');
});

test('restore returns when the services answer, and init --force leaves enrolment closed', async () => {
  await site.run(`slipway backup /root/site.tar.gz
    systemctl stop slipway-provisioner slipway-discovery
    slipway restore /root/site.tar.gz /etc/slipway --systemd --force
    slipway identity list`);
  expect(await site.run(`${init} --force`)).not.toContain('identity open');
  expect(await site.run('slipway identity open --keep-revision')).toBe('Enrolment is open.');
});

test('init names a unit that fails', async () => {
  await site.run(`echo 'attestation: {tpm: missing.csv}' >>/etc/slipway/provisioner.yaml`);
  await expect(site.run(`${init} --force`)).rejects.toThrow('journalctl -u slipway-provisioner');
});
