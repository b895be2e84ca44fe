import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { siteToBackUp } from '../../test/support/backup-suite.ts';

vi.setConfig({ testTimeout: 120_000 });

const warning = 'may be a copy of this site';

async function restoredElsewhere(...options: string[]) {
  const fixture = await siteToBackUp();
  await fixture.ok('backup', fixture.file);
  await fixture.ok('restore', fixture.file, fixture.target, ...options);
  return fixture;
}

test('warns once per command if the current context selects one of two copies', async () => {
  const { root, site, target, address, run } = await restoredElsewhere();
  const commands = [
    ['backup', join(root, 'second.tar.gz')],
    ['user-data'],
    ['certs', 'renew'],
    ['ca', 'show'],
    ['ca', 'rotate', '--provisioner', address],
    ['ca', 'status', '--provisioner', address],
    ['ca', 'trust', join(site, 'certs/ca.pem'), '--key', join(site, 'certs/ca-key.pem')],
    ['operator', 'add', 'ops-2', '--output', join(root, 'ops-2.json')],
    ['operator', 'list', '--provisioner', address],
    ['operator', 'revoke', 'ops-2', '--provisioner', address],
  ];
  for (const command of commands) {
    const { err } = await run(...command);
    expect(err.split(`warning: using ${site}, but ${target} `), `${command}: ${err}`).toHaveLength(2);
    expect(err).toContain('(context site-2)');
  }
});

test('stops warning when the site is named, or the unused context is removed', async () => {
  const { site, run, ok } = await restoredElsewhere('--compose');
  const quiet = { code: 0, err: '' };
  expect(await run('ca', 'show')).toMatchObject({ code: 0, err: expect.stringContaining(warning) });
  expect(await run('ca', 'show', '--site', site)).toMatchObject(quiet);
  expect(await run('ca', 'show', '--context', 'site')).toMatchObject(quiet);
  await ok('context', 'use', 'site-2');
  expect((await run('ca', 'show')).err).toContain('(context site)');
  await ok('context', 'remove', 'site');
  expect(await run('ca', 'show')).toMatchObject(quiet);
});

test('warns in the old directory, even after its context is removed', async () => {
  const { site, target, run, ok } = await restoredElsewhere();
  await ok('context', 'use', 'site-2');
  await ok('context', 'remove', 'site');
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  process.chdir(site);
  expect((await run('certs', 'renew')).err).toContain(`using ${site}, but ${target} `);
});

test('ignores another site, a damaged context, a deleted copy and a link to the same directory', async () => {
  const { root, site, target, run, ok } = await restoredElsewhere();
  await ok('init', join(root, 'lab'), '--host', '127.0.0.1');
  writeFileSync(join(root, 'config/slipway/contexts/damaged.json'), '{');
  rmSync(target, { recursive: true });
  expect(await run('certs', 'renew')).toMatchObject({ code: 0, err: '' });
  symlinkSync(site, target);
  expect(await run('certs', 'renew')).toMatchObject({ code: 0, err: '' });
});

test("sends the holder of an imported context to the site's host", async () => {
  const { root, run, ok } = await siteToBackUp();
  await ok('operator', 'add', 'eve', '--output', join(root, 'eve.json'));
  await ok('context', 'import', join(root, 'eve.json'));
  await ok('context', 'use', 'eve');
  const { code, err } = await run('certs', 'renew');
  expect(code).toBe(2);
  expect(err).toMatch(/^slipway: this command runs on the site's host, but the context eve /);
  expect(err).not.toContain('provisioner.yaml');
});
