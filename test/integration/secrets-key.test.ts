// Lists every path that could replace the key of the stored secrets. The rules of `secret set` for stores of older
// releases and for clusters are in the tests of the provisioner's secret commands.

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { findKeyFile } from '../../cli/site/secrets-key.ts';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { siteToBackUp } from '../support/backup-suite.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { editSettings, otherKey, siteWithStoredSecret } from '../support/secret-site.ts';

const keyOf = (site: string) => findKeyFile(site)?.key?.reveal();

async function siteWithKey() {
  const fixture = await siteWithStoredSecret();
  const { site, run } = fixture;
  const initAgain = () => run('init', site, '--host', '127.0.0.1', '--force');
  return { ...fixture, initAgain, path: join(site, 'digest.key'), key: keyOf(site) ?? '' };
}

describe('init --force', () => {
  test('keeps the key, also under another name', async () => {
    const { site, path, key, initAgain } = await siteWithKey();
    renameSync(path, join(site, 'own.key'));
    editSettings(site, { digest_key_file: 'own.key' });
    expect((await initAgain()).code).toBe(0);
    expect(keyOf(site)).toBe(key);
    expect(existsSync(path)).toBe(false);
  });

  test('fails without the key of a site that publishes', async () => {
    const { path, initAgain } = await siteWithKey();
    rmSync(path);
    expect(await initAgain()).toMatchObject({ code: 1, err: expect.stringContaining(`${path} is missing`) });
    expect(existsSync(path)).toBe(false);
  });

  test.for<[string, (site: string) => unknown]>([
    ['does not publish', (site) => editSettings(site, { publish: undefined, profiles: 'profiles.yaml' })],
    ['has no setting for it', (site) => editSettings(site, { digest_key_file: undefined })],
    ['has lost its settings', (site) => rmSync(join(site, 'provisioner.yaml'))],
  ])('reports a new key if the site %s', async ([, change]) => {
    const { site, path, initAgain } = await siteWithKey();
    rmSync(path);
    change(site);
    expect(await initAgain()).toMatchObject({ code: 0, out: expect.stringContaining(`new key in ${path}`) });
  });
});

describe('restore --force', () => {
  test.for<[string, (path: string) => void, string[]]>([
    ['no key', (path) => rmSync(path), []],
    ['a wrong key', (path) => writeFileSync(path, otherKey), []],
    ['no key, and moves to Compose', (path) => rmSync(path), ['--compose']],
  ])("keeps the site's key if the backup has %s", async ([, damage, flags]) => {
    const { site, file, path, key, run } = await siteWithKey();
    damage(path);
    expect((await run('backup', file)).code).toBe(1);
    writeFileSync(path, key);
    expect(await run('restore', file, site, '--force', ...flags)).toMatchObject({
      code: 0,
      err: expect.stringContaining(`kept the key in ${path}`),
    });
    expect(keyOf(site)).toBe(key);
  });

  test.for(['digest.key', 'own.key'])('reports that it replaces another key in %s', async (name) => {
    const { site, file, key, ok, run } = await siteWithKey();
    await ok('backup', file);
    writeFileSync(join(site, name), otherKey);
    editSettings(site, { digest_key_file: name });
    expect(await run('restore', file, site, '--force')).toMatchObject({
      code: 0,
      err: expect.stringContaining(`does not use the key in ${join(site, name)}`),
    });
    expect(keyOf(site)).toBe(key);
  });

  test('creates no key if neither has one', async () => {
    const { site, file, path, run } = await siteWithKey();
    rmSync(path);
    await run('backup', file);
    expect((await run('restore', file, site, '--force')).err).toContain('lacks the file of digest_key_file');
    expect(existsSync(path)).toBe(false);
  });
});

describe('kubernetes secrets', () => {
  test.for<[string, (site: string) => unknown]>([
    ['another key', (site) => writeFileSync(join(site, 'digest.key'), otherKey)],
    ['no setting for it', (site) => editSettings(site, { digest_key_file: undefined })],
  ])('prints nothing for %s until it is accepted', async ([, change]) => {
    const { site, ok, run } = await siteToBackUp(undefined, ['--kubernetes']);
    change(site);
    expect(await run('kubernetes', 'secrets', '--site', site)).toMatchObject({ code: 1, out: '' });
    await ok('kubernetes', 'secrets', '--site', site, '--accept-key');
    expect(await run('kubernetes', 'secrets', '--site', site)).toMatchObject({ code: 0, err: '' });
  });

  test('knows the key of a restored site, and warns if an older release has recorded none', async () => {
    const { file, target, ok, run } = await siteWithKey();
    await ok('backup', file);
    await ok('restore', file, target, '--kubernetes');
    const print = () => run('kubernetes', 'secrets', '--site', target);
    expect(await print()).toMatchObject({ code: 0, err: expect.not.stringContaining('--accept-key') });
    writeFileSync(join(target, 'on-kubernetes.txt'), 'A marker.\n');
    expect(await print()).toMatchObject({ code: 0, err: expect.stringContaining('--accept-key') });
  });
});

test('backup does not overwrite the key, and certs renew leaves it', async () => {
  const { site, path, key, ok, run } = await siteWithKey();
  expect((await run('backup', path, '--force')).code).toBe(2);
  await ok('certs', 'renew', '--site', site);
  expect(keyOf(site)).toBe(key);
});

test("the provisioner's start and secret set accept no other key, and the right file ends the problem", {
  timeout: 120_000,
}, async () => {
  const { root, site, path, key, address, run } = await siteWithKey();
  const load = () => loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env: {} }).config;
  rmSync(path);
  expect(load).toThrow('take the file from a backup');
  writeFileSync(path, otherKey);
  const app = await createApp(load(), silentLogger(), { env: {} });
  onTestFinished(() => app.stop());
  const kinds = async () => {
    const { siteProblems } = JSON.parse((await run('status', '--json', '--provisioner', address)).out);
    return siteProblems.problems
      .map(({ kind }: { kind: string }) => kind)
      .filter((kind: string) => kind.startsWith('SECRET'));
  };
  const env = { HOME: root, XDG_CONFIG_HOME: join(root, 'config') };
  const set = () =>
    slipway(['secret', 'set', 'new', '--provisioner', address], { env, now: new Date(), input: 'value' });
  expect(await kinds()).toEqual(['SECRETS_KEY', 'SECRET_MISSING']);
  expect(await set()).toMatchObject({ code: 1, err: expect.stringContaining('the store needs key') });
  expect(readFileSync(path, 'utf8')).toBe(otherKey);

  writeFileSync(path, key);
  await expect.poll(kinds, { timeout: 60_000 }).toEqual([]);
  expect((await set()).code).toBe(0);
  rmSync(path);
  await expect.poll(kinds, { timeout: 60_000 }).toEqual(['SECRETS_KEY']);
});
