import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { loadSettingsOnly } from '../../../services/provisioner/config.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { isRevoked, readRevocationList } from '../../../shared/trust/revoked-tokens.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { freePorts } from '../../demo/launch/ports.ts';
import { siteFile } from '../../site/layout.ts';

const joinRule = `# Our cloud.
join:
  - name: web # the first rule
    issuer: https://issuer.example.net
    claims: {account: "4711"}
    names: "*.web.example.net"
    identity: "{{ claims.instance }}.web.example.net"
`;

const weakerSettings = `node_keys: optional
empty_store: open
keep_originals: false
reconnect_timeout: 0s
update_catch_up: 0s
cert_allowed_names: ["*.example.net"]
backup_within: 0s
require_newer_commit: false
`;

const realHost = ['--host', 'site.example.net'];

/** A later --host replaces the loopback address. */
async function newSite(...flags: string[]) {
  const directory = testFolder();
  const env = { SLIPWAY_PROVISIONER: `127.0.0.1:${(await freePorts(['api'])).api}` };
  const init = (...more: string[]) => slipway(['init', directory, '--host', '127.0.0.1', ...more], { env });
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
  const weaken = () => {
    edit('certificates:\n', 'certificates:\n  require_server_auth: false\n');
    appendFileSync(path(), weakerSettings);
  };
  const starterFiles = () =>
    ['helper.sh', 'provisioning.jwt', 'cloud-init.yaml'].filter((name) => existsSync(path(name)));
  return {
    directory,
    env,
    init,
    path,
    read,
    edit,
    weaken,
    force,
    refusal,
    starterFiles,
    settings: () => parse(read()),
  };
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

  test("keeps the operator's own token keys", async () => {
    const site = await newSite('--production');
    site.edit(/token_file: .*/, '');
    site.edit(/jwt_verify_cert: .*/, 'jwt_verify_cert: choria.public');
    site.edit(/jwt_signing_key: .*/, 'jwt_signing_key: choria.seed');
    await site.force();
    expect(site.read()).toMatch(/^jwt_verify_cert: choria.public$.*^jwt_signing_key: choria.seed$/ms);
    expect(site.read()).not.toContain('token_file');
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

  test("keeps a trial's weaker values", async () => {
    const site = await newSite();
    site.weaken();
    const before = site.read();
    await site.force();
    expect([site.read(), site.starterFiles().length]).toEqual([before, 3]);
  });

  test.each([[], ['--compose']])('does not open a local trial to the network: %s', async (...flags) => {
    const site = await newSite(...flags);
    expect(await site.refusal(...realHost)).toContain('Add --production');
    rmSync(site.path('provisioning.jwt'));
    rmSync(site.path('agent.yaml'));
    expect(await site.refusal(...realHost)).toContain('Add --production');
  });

  test('keeps a trial that already has a real host', async () => {
    const site = await newSite();
    site.edit(/node_discovery: .*/, 'node_discovery: old.example.net:7410');
    await site.force(...realHost);
    expect(site.starterFiles()).toHaveLength(3);
    expect(site.settings()).toMatchObject({
      node_discovery: 'site.example.net:7410',
      profiles: 'profiles.yaml',
    });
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
    site.weaken();
    appendFileSync(site.path(), `helper: ${site.path('helper.sh')}\n`);
    site.edit('features:\n', 'features:\n  ed25519: true\n');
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

  test("does not take the operator's unlimited token for that of a trial", async () => {
    const site = await newSite(...realHost);
    await slipway([
      'token',
      'provisioning',
      site.path('provisioning.jwt'),
      '--signing-key',
      site.path('site.seed'),
    ]);
    appendFileSync(site.path(), 'helper: /opt/ours\n');
    const before = site.read('provisioning.jwt');
    await site.force();
    expect([site.read('provisioning.jwt'), site.starterFiles()]).toEqual([before, ['provisioning.jwt']]);
    expect(site.settings().helper).toBe('/opt/ours');
  });

  test('writes the name and publishes again if provisioner.yaml is lost', async () => {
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
  const revoked = /^sha256:/m;

  test('converts a site, resets its weaker values, and revokes its token', async () => {
    const site = await newSite();
    const fresh = await newSite(...realHost);
    const { fingerprint } = readProvisioningToken(site.read('provisioning.jwt'));
    site.weaken();
    const out = await site.force('--production', '--yes', ...realHost);
    expect([site.settings(), site.starterFiles()]).toEqual([fresh.settings(), []]);
    expect(out).toContain('  node_keys: "optional" -> (not set)\n');
    expect(out).toContain('  features.ed25519: true -> (not set)\n');
    expect(out).not.toContain('identity open');
    expect(site.read('revoked-tokens.txt')).toContain(`\nsha256:${fingerprint} `);

    for (const flags of [[], ['--production']]) await site.force(...flags, ...realHost);
    expect([site.settings(), site.starterFiles()]).toEqual([fresh.settings(), []]);
  });

  test.each([
    ['present', []],
    ['only in the user data', ['provisioning.jwt']],
    ['lost', ['provisioning.jwt', 'cloud-init.yaml']],
  ])('revokes a token that a renewal has replaced, if the newest is %s', async (_, lost) => {
    const site = await newSite();
    const replaced = site.read('provisioning.jwt');
    await site.force();
    expect(site.read('provisioning.jwt')).not.toBe(replaced);
    const sign = async (...limits: string[]) => {
      const path = join(testFolder(), 'token');
      await slipway(['token', 'provisioning', path, '--signing-key', site.path('site.seed'), ...limits]);
      return readFileSync(path, 'utf8');
    };
    const tokens = [replaced, await sign('--uses', '1'), await sign('--identity', 'web-*')];
    for (const name of lost) rmSync(site.path(name));
    appendFileSync(site.path('revoked-tokens.txt'), 'unlimited:1\n');
    await site.force('--production', '--yes');
    const list = await readRevocationList(site.path('revoked-tokens.txt'));
    expect(tokens.map((each) => isRevoked(list, readProvisioningToken(each)))).toEqual([true, false, false]);
  });

  test('changes nothing without a terminal and --yes', async () => {
    const site = await newSite();
    const before = snapshot(site.directory);
    const result = await site.init('--force', '--production');
    expect(result).toMatchObject({ code: 2, err: expect.stringContaining('--yes') });
    expect(snapshot(site.directory)).toEqual(before);
  });

  test('asks before any change, and repeats a declined offer', async () => {
    const site = await newSite();
    const before = snapshot(site.directory);
    const argv = ['init', site.directory, '--host', '127.0.0.1', '--force', '--production'];
    const answer = async () => {
      expect(snapshot(site.directory)).toEqual(before);
      return 'n';
    };
    expect(await slipway(argv, { answer, env: site.env })).toMatchObject({
      code: 0,
      out: expect.stringContaining('still valid'),
    });
    await site.force();
    expect(site.starterFiles()).toEqual([]);
    expect(site.read('revoked-tokens.txt')).not.toMatch(revoked);

    expect((await slipway(argv, { answer: 'y', env: site.env })).code).toBe(0);
    expect(site.read('revoked-tokens.txt')).toMatch(revoked);
  });

  test('revokes a token that only the user data still has', async () => {
    const site = await newSite('--publish');
    for (const name of ['provisioning.jwt', 'helper.sh']) rmSync(site.path(name));
    site.edit(/^helper: .*/m, '');
    await site.force('--production', '--yes');
    expect([site.read('revoked-tokens.txt'), site.starterFiles()]).toEqual([
      expect.stringMatching(revoked),
      [],
    ]);
  });

  test.each([[], ['--compose']])(
    'refuses if a site that may have nodes does not answer: %s',
    async (...flags) => {
      const site = await newSite(...flags);
      if (flags.length === 0) writeFileSync(site.path('has-run.txt'), 'has run');
      expect(await site.refusal('--production', '--yes')).toContain('Start the services');
    },
  );

  test('refuses a site without TLS', async () => {
    const site = await newSite();
    site.edit('tls:\n', 'tls:\n  mode: insecure\n');
    expect(await site.refusal('--production', '--yes')).toContain('node keys need TLS');
  });

  test('keeps a helper that the operator wrote', async () => {
    const site = await newSite();
    appendFileSync(site.path('helper.sh'), 'logger provisioned\n');
    const before = [site.settings().helper, site.read('helper.sh')];
    expect(await site.force('--production', '--yes')).toContain('goes to your helper');
    await site.force();
    expect([site.settings().helper, site.read('helper.sh')]).toEqual(before);
  });
});
