// Runs `init --systemd` and `restore --systemd` on a machine with systemd.

import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { Container, docker } from './container.ts';
import { blocksOf } from './machines.ts';

const network = `slipway-production-${process.pid}`;
const site = new Container({
  target: 'site',
  network,
  hostname: 'site.slipway.test',
  mounts: [`${projectRoot()}:/opt/slipway`],
});
const init = 'slipway init /etc/slipway --host site.slipway.test --systemd';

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
  expect(await site.succeeds('test -s /etc/slipway/has-run.txt')).toBe(true);
});

test("the guide's timer writes a backup that passes the dry run", async () => {
  const block = blocksOf(projectRoot(), 'docs/guides/back-up-and-restore.md');
  const identity = await generateX25519Identity();
  await site.writeFile('/srv/backup.key', identity);
  await site.writeFile('/srv/backup.recipients', await identityToRecipient(identity));
  for (const unit of ['slipway-backup.service', 'slipway-backup.timer'])
    await site.writeFile(`/etc/systemd/system/${unit}`, block(`# ${unit}`));
  await site.run(block('systemctl enable'));
  expect(await site.run('systemctl list-timers')).toContain('slipway-backup.service');
  // The second run replaces the file of the first.
  await site.run('systemctl start slipway-backup; systemctl start slipway-backup');
  await site.run('cp /var/backups/slipway/site-[1-7].age /srv/site.age');
  expect(await site.run(block('slipway restore /srv/site.age --dry-run'))).toMatch(
    /site: +east.*encrypted: +yes/s,
  );
});

test('restore returns when the services answer, and init --force leaves enrolment closed', async () => {
  await site.run(`slipway backup /root/site.tar.gz
    systemctl stop slipway-provisioner slipway-discovery
    slipway restore /root/site.tar.gz /etc/slipway --systemd --force
    slipway identity list`);
  expect(await site.run(`${init} --force`)).not.toContain('identity open');
  expect(await site.run('slipway identity open --keep-revision --yes')).toMatch(
    /was restored.*\nEnrolment is open\.$/s,
  );
});

test('init --force does not open a store that replaces a lost one', async () => {
  await site.run('systemctl stop slipway-provisioner; rm -r /var/lib/slipway/* /etc/slipway/has-run.txt');
  expect(await site.run(`${init} --force`)).toContain('slipway identity open');
  expect(await site.run('slipway status --json || true')).toMatch(/"storeIsNew": ?true/);
});

test('init names a unit that fails', async () => {
  await site.run(`echo 'attestation: {tpm: missing.csv}' >>/etc/slipway/provisioner.yaml`);
  await expect(site.run(`${init} --force`)).rejects.toThrow('journalctl -u slipway-provisioner');
});
