import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { editSettings } from '../../../test/support/secret-site.ts';

vi.setConfig({ testTimeout: 60_000 });

const path = { PATH: process.env.PATH ?? '' };

async function siteInGit(...flags: string[]) {
  const site = testFolder();
  await slipway(['init', site, '--host', '127.0.0.1', ...flags]);
  const git = (...args: string[]) => execFileSync('git', args, { cwd: site, env: path, stdio: 'pipe' });
  git('init');
  const write = (name: string, text = 'a-secret'.repeat(4)) => {
    mkdirSync(dirname(join(site, name)), { recursive: true });
    writeFileSync(join(site, name), text);
  };
  /** Returns the warnings that mention git, with paths relative to the site. */
  const check = async (service: string, env: Record<string, string> = path) => {
    const file = [`${service}/${service}.yaml`, `${service}.yaml`].find((name) =>
      existsSync(join(site, name)),
    );
    const { code, err } = await slipway(['config', 'check', service, join(site, file ?? '')], { env });
    expect(code, err).toBe(0);
    expect(err).not.toContain('a-secret');
    const lines = err.replaceAll(`${site}/`, '').split('\n');
    return lines.filter((line) => /\bgit\b/.test(line));
  };
  return { site, git, write, check };
}

test.each([[[]], [['--production', '--compose']]])('accepts the files of init %j', async (flags) => {
  const { git, check } = await siteInGit(...flags);
  git('add', '-A');
  for (const service of ['discovery', 'provisioner']) expect(await check(service)).toEqual([]);
});

test('warns about the secret file of a setting until git neither stages nor tracks it', async () => {
  const { site, git, write, check } = await siteInGit();
  write('cmdb [1].txt');
  const headers = { 'X.Auth': { file: 'cmdb [1].txt' } };
  editSettings(site, { webhooks: [{ name: 'a', url: 'http://127.0.0.1:1/', format: 'slack', headers }] });
  expect(await check('provisioner')).toEqual([
    'warning: webhooks.headers.X.Auth.file: cmdb [1].txt contains a secret, and git does not ignore it; add it to .gitignore',
  ]);
  git('add', '-A');
  appendFileSync(join(site, '.gitignore'), 'cmdb*\n');
  expect(await check('provisioner')).toEqual([expect.stringMatching(/git tracks it; .*"git rm --cached"/)]);
  git('rm', '--cached', 'cmdb*');
  expect(await check('provisioner')).toEqual([]);
});

test("follows links, variables and a container's paths, and checks the agent too", async () => {
  const { site, check } = await siteInGit('--compose');
  renameSync(join(site, 'discovery/discovery-key.pem'), join(site, 'discovery/tls'));
  symlinkSync('tls', join(site, 'discovery/discovery-key.pem'));
  expect(await check('discovery')).toEqual([expect.stringContaining('tls.key: discovery/tls contains')]);
  renameSync(join(site, 'provisioner/provisioning.jwt'), join(site, 'provisioner/join'));
  expect(await check('agent', { ...path, SLIPWAY_JWT_FILE: 'provisioner/join' })).toEqual([
    expect.stringContaining('jwt_file: provisioner/join contains'),
  ]);
  renameSync(join(site, 'provisioner/join'), join(site, 'provisioner/provisioning.jwt'));
  renameSync(join(site, 'provisioner/digest.key'), join(site, 'provisioner/digest'));
  const env = { ...path, SLIPWAY_DIGEST_KEY_FILE: '/etc/slipway/provisioner/digest' };
  expect(await check('provisioner', env)).toEqual([
    expect.stringContaining('digest_key_file: provisioner/digest contains'),
  ]);
});

test("checks the profiles' secrets_dir as a whole, without its hidden files", async () => {
  const { write, check } = await siteInGit();
  const profile = { name: 'a', match: { identity: '*' }, files: [{ path: 'motd', content: 'hello' }] };
  write('profiles.yaml', JSON.stringify({ secrets_dir: 'vault', profiles: [profile] }));
  write('vault/.gitkeep', '');
  expect(await check('provisioner')).toEqual([]);
  for (const name of ['db', 'keys/web-1']) write(`vault/${name}`);
  expect(await check('provisioner')).toEqual([
    expect.stringContaining('secrets_dir: vault contains a secret'),
  ]);
});

test('without git, says that it could not check a repository, and nothing outside one', async () => {
  const { site, check } = await siteInGit();
  const env = { PATH: testFolder() };
  expect(await check('discovery', env)).toEqual([
    'warning: could not check whether git would commit a secret: git is not installed, or is not on the PATH',
  ]);
  renameSync(join(site, '.git'), join(site, 'history'));
  expect(await check('discovery', env)).toEqual([]);
});
