import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { reissueSiteCredentials } from '../../site/certs/renew.ts';
import { siteFile } from '../../site/layout.ts';

const init = (site: string, ...flags: string[]) => ['init', site, '--host', 'site.example.net', ...flags];
const starterFiles = (site: string) =>
  ['helper.sh', 'provisioning.jwt', 'cloud-init.yaml'].filter((name) => existsSync(siteFile(site, name)));

test.each([[], ['--publish'], ['--production'], ['--compose'], ['--kubernetes']])(
  'init for a real host writes a site that works without a helper or a token: %s',
  async (...flags) => {
    const site = testFolder();
    const { code, out, err } = await slipway(init(site, ...flags));
    expect({ code, err }).toEqual({ code: 0, err: '' });
    for (const step of ['user-data', 'backup FILE --recipient']) expect(out).toContain(`  slipway ${step}`);
    const isInContainers = flags.some((flag) => ['--compose', '--kubernetes'].includes(flag));
    expect(out.includes('  slipway identity open')).toBe(isInContainers);
    const profiles = siteFile(site, 'profiles.yaml');
    expect(out + readFileSync(profiles, 'utf8')).not.toMatch(/helper|node_keys/);

    const file = siteFile(site, 'provisioner.yaml');
    const { config, warnings } = loadProvisionerConfig({ file, env: {} });
    expect([warnings, config.helper, starterFiles(site)]).toEqual([[], undefined, []]);
    expect(config).toMatchObject({
      site: 'default',
      publish: true,
      node_keys: 'required',
      empty_store: 'closed',
      backup_within: 2 * 86_400_000,
      require_newer_commit: true,
      features: { jwt: true, ed25519: false, files: true },
    });
    expect(await slipway(['config', 'check', 'provisioner', file])).toEqual({
      code: 0,
      out: expect.stringMatching(
        /^ok: the provisioner configuration is valid\nNobody is notified .*\nAdd a webhook .*\n$/,
      ),
      err: '',
    });
    expect((await slipway(['profiles', 'check', '--strict', profiles])).code).toBe(0);
    expect((await slipway(['user-data', '--site', site])).out).toContain('site.example.net:7410');
  },
);

test('the Secrets of a production site have its name, and publish', async () => {
  const site = testFolder();
  await slipway(init(site, '--kubernetes', '--name', 'east'));
  const { code, out, err } = await slipway(['kubernetes', 'secrets', '--site', site]);
  expect({ code, err }).toEqual({ code: 0, err: '' });
  const [, encoded = ''] = /provisioner\.yaml"?: "?([\w+/=]+)/.exec(out) ?? [];
  expect(Buffer.from(encoded, 'base64').toString()).toMatch(/^site: east$.*^publish: true$/ms);
});

test('no renewal gives a production site a helper or a token', async () => {
  const site = testFolder();
  await slipway(init(site));
  await reissueSiteCredentials(site, new Date());
  const now = new Date(Date.now() + 5 * 365 * 86_400_000);
  expect((await slipway(['certs', 'renew', site], { now })).code).toBe(0);
  expect((await slipway(init(site, '--force'))).code).toBe(0);
  expect(starterFiles(site)).toEqual([]);
});

test.each([
  { name: 'east', flags: [], context: 'east' },
  { name: 'Site #1: "a"', flags: [], context: 'Site-1-a-' },
  { name: '123', flags: ['--context', 'ours'], context: 'ours' },
])('init --name $name names both services and the context', async ({ name, flags, context }) => {
  const site = testFolder();
  const { out } = await slipway(init(site, '--name', name, ...flags), {
    env: { XDG_CONFIG_HOME: testFolder() },
  });
  expect(out.replaceAll('\n', ' ')).toContain(`with the context ${context}.`);
  expect(loadProvisionerConfig({ file: siteFile(site, 'provisioner.yaml'), env: {} }).config.site).toBe(name);
  expect(loadDiscoveryConfig({ file: siteFile(site, 'discovery.yaml'), env: {} }).config.site).toBe(name);
});

test.each(['', 'Zürich', 'a\nb', 'x'.repeat(65)])('init rejects the name %j', async (name) => {
  const site = testFolder();
  expect((await slipway(init(site, '--name', name))).code).toBe(2);
  expect(existsSync(siteFile(site, 'site.seed'))).toBe(false);
});

test.each<[string, (site: string) => void]>([
  [
    'an agent with the usual path of a token',
    (site) => writeFileSync(siteFile(site, 'agent.yaml'), 'jwt_file: /etc/slipway/provisioning.jwt\n'),
  ],
  [
    'lost settings',
    (site) => {
      for (const name of ['agent', 'discovery', 'provisioner']) rmSync(siteFile(site, `${name}.yaml`));
    },
  ],
])('init --force gives a production site no starter files after %s', async (_, edit) => {
  const site = testFolder();
  await slipway(init(site));
  edit(site);
  expect((await slipway(init(site, '--force'))).code).toBe(0);
  expect(starterFiles(site)).toEqual([]);
  const { config } = loadProvisionerConfig({ file: siteFile(site, 'provisioner.yaml'), env: {} });
  expect(config).toMatchObject({ empty_store: 'closed', node_keys: 'required', publish: true });
});
