import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { loadSettingsOnly } from '../../../services/provisioner/config.ts';
import { splitWords } from '../../../shared/process/shell-words.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { siteFile } from '../../site/layout.ts';

const joinRule = `# Our cloud.
join:
  - name: web # the first rule
    issuer: https://issuer.example.net
    claims: {account: "4711"}
    names: "*.web.example.net"
    identity: "{{ claims.instance }}.web.example.net"
`;

async function newSite(...flags: string[]) {
  const directory = testFolder();
  const init = (...more: string[]) => slipway(['init', directory, '--host', '127.0.0.1', ...more]);
  expect((await init(...flags)).code).toBe(0);
  const path = (name = 'provisioner.yaml') => siteFile(directory, name);
  const read = (name?: string) => readFileSync(path(name), 'utf8');
  const edit = (from: string | RegExp, to: string, name?: string) => {
    expect(read(name)).toMatch(from);
    writeFileSync(path(name), read(name).replace(from, to));
  };
  const force = async (...more: string[]) => {
    const { code, out, err } = await init('--force', ...more);
    expect(code, err).toBe(0);
    return out;
  };
  const refusal = async (...more: string[]) => {
    const before = snapshot(directory);
    const { code, err } = await init('--force', ...more);
    expect([code, snapshot(directory)]).toEqual([1, before]);
    return err;
  };
  const starterFiles = () =>
    ['helper.sh', 'provisioning.jwt', 'cloud-init.yaml'].filter((name) => existsSync(path(name)));
  return { directory, path, read, edit, force, refusal, starterFiles, settings: () => parse(read()) };
}

describe('slipway init --force', () => {
  test.each([[], ['--compose']])(
    'keeps other settings and their comments, and lists resets: %s',
    async (...flags) => {
      const site = await newSite(...flags);
      site.edit('tls:\n', 'tls:\n  roles: {viewer: ["DNS:viewer"]} # ours\n');
      site.edit('features:\n', 'features:\n  pki: true\n');
      appendFileSync(site.path(), `${joinRule}broker_port: 4222\n`);
      appendFileSync(site.path('discovery.yaml'), '# Ours.\nmax_nodes: 7\n');
      appendFileSync(site.path('agent.yaml'), 'labels: {a.b: c}\n');
      const files = ['provisioner.yaml', 'discovery.yaml', 'agent.yaml'];
      const wanted = files.map(site.read);
      site.edit('interval: 10s', 'interval: 1m');
      site.edit('interval: 10s', 'interval: 2m', 'discovery.yaml');
      site.edit('config_dir: node', 'config_dir: other', 'agent.yaml');

      const out = await site.force();
      expect(files.map((name) => parse(site.read(name)))).toEqual(wanted.map((text) => parse(text)));
      expect(files.map((name) => site.read(name).match(/#.*/g))).toEqual(
        wanted.map((text) => text.match(/#.*/g)),
      );
      expect(out).toContain(
        `Changed in ${site.path('discovery.yaml')}:\n  interval: "2m" -> "10s"\n` +
          `Changed in ${site.path()}:\n  interval: "1m" -> "10s"\n` +
          `Changed in ${site.path('agent.yaml')}:\n  config_dir: "other" -> "node"\nAll other`,
      );
    },
  );

  test.each([[], ['--compose'], ['--kubernetes']])(
    'leaves heartbeat_interval alone, which only the first init writes: %s',
    async (...flags) => {
      const site = await newSite(...flags);
      const interval = () => parse(site.read('discovery.yaml')).heartbeat_interval;
      expect(interval()).toBe('45s');
      site.edit('heartbeat_interval: 45s', 'heartbeat_interval: 20s', 'discovery.yaml');
      await site.force(...flags);
      expect(interval()).toBe('20s');
      site.edit('heartbeat_interval: 20s\n', '', 'discovery.yaml');
      await site.force(...flags);
      expect(interval()).toBeUndefined();
      rmSync(site.path('discovery.yaml'));
      await site.force(...flags);
      expect(interval()).toBeUndefined();
    },
  );

  test('reads a file with a byte order mark, CRLF, an alias and a dotted key', async () => {
    const site = await newSite();
    site.edit('interval: 10s', 'interval: &pace 3m\nhold: *pace\nfeatures.upgrades: true');
    writeFileSync(site.path(), `\ufeff${site.read()}${joinRule}`.replaceAll('\n', '\r\n'));
    await site.force();
    expect(loadSettingsOnly({ file: site.path(), env: {} })).toMatchObject({
      interval: 10_000,
      hold: 180_000,
      features: { upgrades: true },
      join: [{ name: 'web' }],
    });
  });

  test("prefers the operator's alternative to a setting that it writes", async () => {
    const site = await newSite();
    site.edit(/token_file: .*/, 'token: inline-secret');
    site.edit(/ca_cert: .*\n.*/, 'vault: {url: "https://vault.example.net", role: r, token_file: t}');
    site.edit(/^helper: .*/m, 'helper: /opt/ours\nhelper_mode: persistent');
    const before = site.read();
    expect(await site.force()).toContain('No setting was reset.');
    expect(site.read()).toBe(before);
  });

  test('prints no secret among the old values', async () => {
    const site = await newSite();
    const secrets = ['hunter2', site.read('site.seed').trim(), site.read('provisioning.secret').trim()];
    site.edit(/^helper: .*/m, `helper: /opt/ours --password ${secrets[0]}`);
    site.edit(/jwt_signing_key: .*/, `jwt_signing_key: "${secrets[1]}"`);
    site.edit(/token_file: .*/, `token_file: "${secrets[2]}"`);
    const out = await site.force();
    expect(out).toContain('helper: /opt/ours (not shown) -> ');
    expect(out).toContain('token_file: (not shown) -> "provisioning.secret"');
    expect(secrets.filter((secret) => out.includes(secret))).toEqual([]);
  });

  test.each([
    ['provisioner.yaml', 'join: [', /provisioner\.yaml.*line \d+.*move the file away/s],
    ['discovery.yaml', 'interval: 1m', /discovery\.yaml.*duplicate key/s],
    ['provisioner.yaml', 'jion: []', /jion: unknown setting; did you mean join\?.*Correct or remove/s],
  ])('changes nothing if %s ends with %j', async (name, line, message) => {
    const site = await newSite();
    appendFileSync(site.path(name), line);
    expect(await site.refusal()).toMatch(message);
  });

  test("keeps the site's name, and refuses another", async () => {
    const [named, unnamed] = [await newSite('--name', 'east'), await newSite()];
    await named.force();
    await named.force('--name', 'east');
    expect(named.settings().site).toBe('east');
    expect(await named.refusal('--name', 'west')).toContain('from "east" to "west"');
    expect(await unnamed.refusal('--name', 'west')).toContain('from "default" to "west"');
  });

  test('replaces a deleted token that the settings name', async () => {
    const site = await newSite();
    for (const name of site.starterFiles()) rmSync(site.path(name));
    await site.force();
    expect(site.starterFiles()).toHaveLength(3);
  });
});

describe('slipway init --force on a production site', () => {
  test.each([[], ['--production']])("keeps the operator's values and helper: %s", async (...flags) => {
    const site = await newSite('--production');
    site.edit('node_keys: required', 'node_keys: optional');
    site.edit('empty_store: closed', 'empty_store: open');
    site.edit('backup_within: 2d', `backup_within: 0s\nhelper: ${site.path('helper.sh')}`);
    site.edit('  jwt: true', '  jwt: true\n  ed25519: true');
    writeFileSync(site.path('helper.sh'), 'ours');
    const before = site.read();
    expect(await site.force(...flags)).not.toContain('identity open');
    expect([site.read(), site.read('helper.sh'), site.starterFiles()]).toEqual([
      before,
      'ours',
      ['helper.sh'],
    ]);
  });

  test('does not replace a limited token in provisioning.jwt', async () => {
    const site = await newSite('--production');
    const token = site.path('provisioning.jwt');
    await slipway(['token', 'provisioning', token, '--uses', '1', '--signing-key', site.path('site.seed')]);
    const before = site.read('provisioning.jwt');
    await site.force();
    expect([site.read('provisioning.jwt'), site.starterFiles()]).toEqual([before, ['provisioning.jwt']]);
  });

  test('writes the name and the guards again if provisioner.yaml is lost', async () => {
    const site = await newSite('--production', '--name', 'east');
    const before = site.read();
    rmSync(site.path());
    const out = await site.force();
    expect(out.replaceAll('\n', ' ')).toContain(`${site.path()} was missing or empty`);
    expect(out).not.toContain('slipway identity open');
    expect([site.read(), site.starterFiles()]).toEqual([before, []]);
  });
});

describe('slipway init --force --production', () => {
  test.each([[], ['--compose']])(
    'converts a site, and prints how to revoke its token: %s',
    async (...flags) => {
      const site = await newSite(...flags);
      const fresh = await newSite('--production', ...flags);
      const out = await site.force('--production');
      expect([site.settings(), site.starterFiles()]).toEqual([fresh.settings(), []]);
      expect(out).toContain('  node_keys: "optional" -> "required"\n');
      expect(out).toContain('  features.ed25519: true -> (not set)\n');
      expect(out).not.toContain('identity open');

      const revoke = splitWords(/^ {2}slipway (token revoke .*)/ms.exec(out)?.[1] ?? '');
      expect((await slipway(revoke)).code).toBe(0);
      expect(site.read('revoked-tokens.txt')).toMatch(/^sha256:/m);
      await site.force();
      expect([site.settings(), site.starterFiles()]).toEqual([fresh.settings(), []]);
    },
  );

  test('keeps a helper that the operator wrote', async () => {
    const site = await newSite();
    appendFileSync(site.path('helper.sh'), 'logger provisioned\n');
    const before = [site.settings().helper, site.read('helper.sh')];
    expect(await site.force('--production')).toContain('goes to your helper');
    await site.force();
    expect([site.settings().helper, site.read('helper.sh')]).toEqual(before);
  });
});
