// Tests that the site follows what real agents have on disk, and repairs their credentials.

import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { routes } from '../support/e2e/node-keys/machine.ts';
import { ProfiledNode, profilesOnly, sshCertificateFile } from '../support/e2e/node-keys/profiled-node.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { KeySite } from '../support/e2e/node-keys/site.ts';
import { MovableClock } from '../support/movable-clock.ts';

// The tests mostly wait for the agents' file scans.
vi.setConfig({ maxConcurrency: 16, testTimeout: 300_000 });

const checkIn = { call_home: true, call_home_keep_open: false };

// The tests share the provisioner's burst of ten early renewals. Each further one would wait for a minute.
let site: KeySite;

beforeAll(async () => {
  site = await KeySite.prepare(profilesOnly);
  await site.startDiscovery();
  await site.startProvisioner();
});

// biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
afterAll(({}, suite) => site?.close(suite.tasks.some(({ result }) => result?.state === 'fail')));

describe('a running node', { concurrent: true }, () => {
  test.for([
    ['dialled', routes.dialled],
    ['check-in', checkIn],
  ] as const)(
    '%s: replaces a deleted TLS key, and activates only its service',
    async ([route, settings], { expect }) => {
      const node = await ProfiledNode.provision(site, `tls.${route}`, {}, settings);
      const { ssh } = node.certificates;
      await node.renews(() => rmSync(node.path('tls/key.pem')));
      await node.becomes('CURRENT');
      expect([node.keysMatch, node.hooks, node.certificates.ssh]).toEqual([true, ['web'], ssh]);
      expect(await site.events('NODE_CONFIRMED', node.identity)).toHaveLength(1);
    },
  );

  test.for([
    ['call-home', routes['call-home']],
    ['check-in', checkIn],
  ] as const)(
    '%s: gets a certificate for a new SSH host key, and activates only its service',
    async ([route, settings], { expect }) => {
      const node = await ProfiledNode.provision(site, `ssh.${route}`, {}, settings);
      const { tls } = node.certificates;
      await node.renews(() => node.replaceHostKey());
      await node.becomes('CURRENT');
      expect([node.keysMatch, node.hooks, node.certificates.tls]).toEqual([true, ['sshd'], tls]);
    },
  );

  test('repairs its SSH certificate while the hook of the TLS service fails', async ({ expect }) => {
    const node = await ProfiledNode.provision(site, 'hook.test');
    const { tls, ssh } = node.certificates;
    writeFileSync(node.machine.path('web.broken'), '');
    await node.renews(() => {
      for (const file of ['tls/key.pem', sshCertificateFile]) rmSync(node.path(file));
      return eventually('the first attempt', () => node.hooks.includes('web'));
    });
    expect(node.read(sshCertificateFile)).not.toBe(ssh);
    // Each retry installs a TLS certificate until its rollback.
    await expect.poll(() => node.certificates.tls).toBe(tls);
    await expect
      .poll(async () => (await site.cli('why', node.identity, '--verbose')).out)
      .toMatch(/TLS certificate: .*renewal failed \(ACTIVATION_FAILED\)/);
  });

  test('renews a due SSH certificate while the hook of the TLS service fails', { tags: 'extended' }, async ({
    expect,
    onTestFinished,
  }) => {
    const ageing = await KeySite.prepare(profilesOnly);
    onTestFinished(({ task }) => ageing.close(task.result?.state === 'fail'));
    const clock = new MovableClock(ageing.directory);
    ageing.processEnv = clock.env;
    await ageing.startDiscovery();
    await ageing.startProvisioner();
    const profile = {
      certificate: { directory: 'tls', lifetime: '2m' },
      ssh_host_certificate: { directory: 'ssh', lifetime: '2m' },
    };
    const node = await ProfiledNode.provision(ageing, 'due.test', profile, { ownProcess: true });
    const { tls, ssh } = node.certificates;
    writeFileSync(node.machine.path('web.broken'), '');
    await node.renews(() => {
      clock.advance(80_000);
      return eventually('the first attempt', () => node.hooks.includes('web'));
    });
    expect(node.certificates.ssh).not.toBe(ssh);
    await expect.poll(() => node.certificates.tls).toBe(tls);

    await node.renews(() => rmSync(node.machine.path('web.broken')));
    await expect.poll(() => node.certificates.tls).not.toBe(tls);
    await node.becomes('CURRENT');
  });

  test('keeps its certificates in updates of the motd, unless they are forced', async ({ expect }) => {
    const node = await ProfiledNode.provision(site, 'motd.test');
    const before = node.certificates;
    for (const motd of ['second', 'third']) {
      await node.edit(motd);
      await node.update();
      expect([node.read('motd'), node.certificates, node.keysMatch, node.hooks]).toEqual([
        motd,
        before,
        true,
        [],
      ]);
    }
    await node.update('--force');
    expect(node.certificates.tls).not.toBe(before.tls);
    expect(node.certificates.ssh).not.toBe(before.ssh);
    expect([node.keysMatch, node.hooks]).toEqual([true, ['web', 'sshd']]);
  });

  test('is listed with a local edit, which only a forced update overwrites', async ({ expect }) => {
    const node = await ProfiledNode.provision(site, 'edit.test');
    writeFileSync(node.path('motd'), 'local');
    await node.becomes('MODIFIED');
    expect((await site.cli('fleet', '--verbose')).out).toMatch(/edit\.test .*modified locally/);
    expect((await site.cli('plan', node.identity)).out).toMatch(/modified locally.*edited +\S*motd/s);
    await site.run('update', node.identity);
    expect(node.read('motd')).toBe('local');
    await node.update('--force');
    expect(node.read('motd')).toBe('first');
  });

  test('is planned with its changed facts, without a run', async ({ expect }) => {
    const files = [{ path: 'motd', content: '{{ facts.rack | default: "none" }}' }];
    const node = await ProfiledNode.provision(site, 'facts.test', { files }, checkIn);
    writeFileSync(node.machine.path('facts/rack.json'), '{"rack": "a1"}');
    await node.becomes('OUTDATED');
    await expect
      .poll(() => node.plan())
      .toMatchObject({ result: 'CHANGED', changed: [expect.stringContaining('motd')] });
    expect(await site.events('UPDATE_STARTED', node.identity)).toEqual([]);
    expect(await site.events('NODE_CONFIRMED', node.identity)).toHaveLength(1);
    expect(node.read('motd')).toBe('none');
  });

  test('is outdated after a snapshot is reverted, and does not regain a withdrawn name', async ({
    expect,
  }) => {
    const certificate = { directory: 'tls', names: ['snapshot.test', 'withdrawn.test'] };
    const node = await ProfiledNode.provision(site, 'snapshot.test', { certificate });
    const { machine } = node;
    const names = () => new X509Certificate(node.certificates.tls).subjectAltName;
    await machine.stop();
    cpSync(machine.path(), site.path('snapshot'), { recursive: true });
    await machine.start();
    await node.edit('second', { certificate: { directory: 'tls' } });
    await node.update();

    await machine.stop();
    rmSync(machine.path(), { recursive: true });
    renameSync(site.path('snapshot'), machine.path());
    await machine.start();
    await node.becomes('OUTDATED');
    expect(names()).toContain('withdrawn.test');
    await node.renews(() => rmSync(node.path('tls/key.pem')));
    expect([names(), node.read('motd')]).toEqual(['DNS:snapshot.test', 'first']);
    await node.becomes('OUTDATED');
    await node.update();
    expect(node.read('motd')).toBe('second');
  });

  test('still reports and renews if a FIFO has replaced a delivered file', async ({ expect }) => {
    // A blocked read must not hang the test's process.
    const node = await ProfiledNode.provision(site, 'fifo.test', {}, { ownProcess: true });
    execFileSync('mkfifo', [node.path('fifo')]);
    renameSync(node.path('fifo'), node.path('motd'));
    await node.renews(() => rmSync(node.path('tls/key.pem')));
    await node.becomes('MODIFIED');
    expect(node.keysMatch).toBe(true);
    expect((await node.plan())?.modifiedPaths).toEqual([expect.stringContaining('motd')]);
  });
});

// It runs last, because it makes every node of the site outdated.
test('a plan sees a CA that was replaced a moment ago', async ({ expect }) => {
  const node = await ProfiledNode.provision(site, 'ca.test');
  const { privateKey } = generateKeyPairSync('ed25519');
  writeFileSync(site.path('ssh-ca-key.pem'), privateKey.export({ format: 'pem', type: 'pkcs8' }));
  expect(await node.plan()).toMatchObject({ result: 'CHANGED', changed: ['(SSH host certificate)'] });
  await node.update();
  expect(node.hooks).toEqual(['sshd']);
});
