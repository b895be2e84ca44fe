import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { decodeJwt } from 'jose';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { dialRefusal, parseCidr } from '../../../shared/net/dial-policy.ts';
import { certificateSha256 } from '../../../shared/trust/report-envelope.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { freePorts } from '../../demo/launch/ports.ts';

function newDirectory(): string {
  return join(testFolder(), `Ann's "new" $site`);
}

async function createdSite(host = '127.0.0.1', directory = newDirectory()) {
  const { code, out, err } = await slipway(['init', directory, '--host', host]);
  expect({ code, err }).toEqual({ code: 0, err: '' });
  const path = (name: string) => join(directory, name);
  return { directory, out, path, read: (name: string) => readFileSync(path(name), 'utf8') };
}

/** Returns the content of every file by its relative path. */
function snapshot(directory: string): Record<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const files = names.filter((name) => statSync(join(directory, name)).isFile());
  return Object.fromEntries(files.map((name) => [name, readFileSync(join(directory, name), 'utf8')]));
}

describe('slipway init', () => {
  test.each([
    { host: '127.0.0.1', reports: '127.0.0.1:7410', listen: '127.0.0.1', local: true, remote: false },
    { host: 'localhost', reports: 'localhost:7410', listen: '127.0.0.1', local: true, remote: false },
    { host: '::1', reports: '[::1]:7410', listen: '[::1]', local: true, remote: false },
    {
      host: 'Site.Example.net',
      reports: 'site.example.net:7410',
      listen: '0.0.0.0',
      local: true,
      remote: true,
    },
    { host: '192.0.2.1', reports: '192.0.2.1:7410', listen: '0.0.0.0', local: false, remote: true },
    { host: '2001:db8::1', reports: '[2001:db8::1]:7410', listen: '[::]', local: false, remote: true },
  ])('writes valid configuration for --host $host', async ({ host, reports, listen, local, remote }) => {
    const site = await createdSite(host);
    const discovery = loadDiscoveryConfig({ file: site.path('discovery.yaml'), env: {} });
    const provisioner = loadProvisionerConfig({ file: site.path('provisioner.yaml'), env: {} });

    expect([...discovery.warnings, ...provisioner.warnings]).toEqual([]);
    expect(discovery.config).toMatchObject({ listen_nodes: `${listen}:7410`, listen: `${listen}:7412` });
    expect(provisioner.config).toMatchObject({
      listen: `${listen}:7420`,
      features: { ed25519: !remote, files: true },
      publish: remote,
      data_dir: site.path('data'),
    });
    expect(provisioner.config.helper).toEqual(remote ? undefined : [site.path('helper.sh')]);
    expect(existsSync(site.path('provisioning.jwt'))).toBe(!remote);
    for (const { config } of [discovery, provisioner]) {
      const admits = (ip: string) => dialRefusal(ip, config.node_networks.map(parseCidr)) === undefined;
      expect([admits('127.0.0.1'), admits('198.51.100.7')]).toEqual([local, remote]);
      expect(config.monitor_host).toBe(listen.replace(/[[\]]/g, ''));
    }
    expect(parse(site.read('agent.yaml')).discovery).toBe(reports);
    const certificate = new X509Certificate(site.read('certs/discovery.pem'));
    expect(/^[\d.]+$|:/.test(host) ? certificate.checkIP(host) : certificate.checkHost(host)).toBeDefined();
  });

  test.each([
    ['localhost', '127.0.0.1:7430'],
    ['127.0.0.2', '127.0.0.1:7430'],
    ['::1', '[::1]:7430'],
    ['192.0.2.1', undefined],
  ])('makes the local agent listen on the address that it reports from: %s', async (host, listen) => {
    const site = await createdSite(host);
    expect(parse(site.read('agent.yaml')).listen).toBe(listen);
  });

  test('issues a token that pins the CA and does not force provisioning mode', async () => {
    const site = await createdSite();
    expect(decodeJwt(site.read('provisioning.jwt'))).toMatchObject({
      cht: site.read('provisioning.secret').trim(),
      chpd: false,
      extensions: {
        slipway_ca_sha256: certificateSha256(new X509Certificate(site.read('certs/ca.pem')).raw),
      },
    });
    const verify = ['token', 'verify', site.path('provisioning.jwt'), '--key', site.path('site.public')];
    expect(await slipway(verify)).toMatchObject({ code: 0 });
  });

  test('makes keys, the secret, the token and the user data private', async () => {
    const site = await createdSite();
    const privateFiles = Object.keys(snapshot(site.directory)).filter(
      (name) => (statSync(site.path(name)).mode & 0o777) === 0o600,
    );
    expect(privateFiles.toSorted()).toEqual([
      ...['ca', 'discovery', 'operator', 'provisioner', 'viewer'].map((name) => `certs/${name}-key.pem`),
      'cloud-init.yaml',
      'digest.key',
      'node-ca-key.pem',
      'provisioning.jwt',
      'provisioning.secret',
      'site.seed',
      'ssh-ca-key.pem',
    ]);
  });

  test('writes a helper that runs without other programs and returns a file', async () => {
    const site = await createdSite();
    const input = JSON.stringify({ identity: 'n1.example.net', jwt: { identity: 'other' } });
    const reply = execFileSync(site.path('helper.sh'), {
      input,
      env: { PATH: '/nonexistent' },
      encoding: 'utf8',
    });
    expect(JSON.parse(reply)).toEqual({
      files: [{ path: 'hello.txt', mode: '0644', content: 'n1.example.net was provisioned by Slipway.\n' }],
    });
  });

  test('writes valid example profiles, and CAs that need no further setting', async () => {
    const site = await createdSite();
    const profiles = site.path('profiles.yaml');
    const render = async (name: string) =>
      (await slipway(['profiles', 'render', name, '--profiles', profiles])).code;
    expect(await slipway(['profiles', 'check', '--strict', profiles])).toMatchObject({ code: 0 });
    expect([await render('web-1.example.invalid'), await render('web-1.example.net')]).toEqual([0, 3]);
    const config = site.path('provisioner.yaml');
    expect(loadProvisionerConfig({ file: config, env: {} }).config.profiles).toBe(profiles);
    expect((await slipway(['ca', 'show', '--config', config])).out).toBe(
      `${site.read('node-ca.pem').trimEnd()}\n`,
    );
    expect((await slipway(['ca', 'show', '--ssh', '*.example.net', '--config', config])).out).toMatch(
      /^@cert-authority /,
    );
    expect((await slipway(['ca', 'show', '--site', site.path('.')])).out).toContain('BEGIN CERTIFICATE');
    for (const flag of ['--config', '--site'])
      expect(await slipway(['ca', 'show', flag, site.path('missing')])).toMatchObject({
        code: 2,
        err: expect.stringContaining('missing'),
      });
  });

  test('writes nothing with --systemd outside /etc/slipway', async () => {
    const directory = testFolder();
    const result = await slipway(['init', directory, '--host', 'localhost', '--systemd']);
    expect(result).toMatchObject({ code: 2, err: expect.stringContaining('/etc/slipway') });
    expect(readdirSync(directory)).toEqual([]);
  });

  test('writes user data with the token and system paths', async () => {
    const site = await createdSite('::1');
    expect(site.read('cloud-init.yaml')).toMatch(/^#cloud-config\n/);
    const [token, config] = parse(site.read('cloud-init.yaml')).write_files;
    expect(token).toEqual({
      path: '/etc/slipway/provisioning.jwt',
      permissions: '0600',
      content: site.read('provisioning.jwt'),
    });
    expect(config.path).toBe('/etc/slipway/agent.yaml');
    expect(parse(config.content)).toEqual({
      discovery: '[::1]:7410',
      jwt_file: token.path,
      call_home: true,
      call_home_keep_open: true,
    });
  });

  test('prints commands that a shell parses to absolute paths', async () => {
    const directory = newDirectory();
    const { out } = await createdSite('::1', relative(process.cwd(), directory));
    const commands = out.split('\n').filter((line) => line.startsWith('  '));
    const script = ['slipway() { printf "%s\\n" "$@"; }', ...commands, 'env'].join('\n');
    expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\n')).toEqual(
      expect.arrayContaining([
        ...['discovery', 'provisioner', 'agent'].map((name) => join(directory, `${name}.yaml`)),
        `SLIPWAY_TLS_KEY=${join(directory, 'certs/operator-key.pem')}`,
        'SLIPWAY_PROVISIONER=[::1]:7420',
      ]),
    );
  });

  test.each(['helper.sh', 'certs/viewer-key.pem'])('writes nothing if %s exists', async (name) => {
    const directory = newDirectory();
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), 'mine');
    const result = await slipway(['init', directory, '--host', 'localhost']);
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining(`${name} already exists`) });
    expect(snapshot(directory)).toEqual({ [name]: 'mine' });
  });

  test.each([[], ['--host', 'a:7410'], ['--host', '0.0.0.0'], ['--host', '::'], ['--host', '']])(
    'rejects a missing or invalid host: %s %s',
    async (...flags) => {
      const directory = testFolder();
      expect(await slipway(['init', directory, ...flags])).toMatchObject({ code: 2 });
      expect(readdirSync(directory)).toEqual([]);
    },
  );
});

describe('slipway init --force', () => {
  test('keeps the CAs, the profiles, the signing key, the secret and the revocation list, and replaces the rest', async () => {
    const site = await createdSite();
    writeFileSync(site.path('helper.sh'), 'edited');
    writeFileSync(site.path('profiles.yaml'), 'edited');
    writeFileSync(site.path('revoked-tokens.txt'), 'jti:leaked\n');
    const before = snapshot(site.directory);
    expect(await slipway(['init', site.directory, '--host', '127.0.0.2', '--force'])).toMatchObject({
      code: 0,
    });
    const after = snapshot(site.directory);
    const unchanged = Object.keys(after).filter((name) => after[name] === before[name]);
    expect(unchanged.toSorted()).toEqual([
      '.gitignore',
      'ca-statements.json',
      'certs/ca-key.pem',
      'certs/ca.pem',
      'digest.key',
      'node-ca-key.pem',
      'node-ca.pem',
      'profiles.yaml',
      'provisioning.secret',
      'revoked-tokens.txt',
      'site.public',
      'site.seed',
      'ssh-ca-key.pem',
    ]);
  });

  test.each([undefined, 'data', '/srv/a b'])(
    'adds CAs and profiles to an older site with data_dir %s',
    async (dataDir) => {
      const site = await createdSite();
      const added = ['node-ca.pem', 'node-ca-key.pem', 'ssh-ca-key.pem', 'profiles.yaml'];
      for (const name of added) rmSync(site.path(name));
      writeFileSync(site.path('provisioner.yaml'), JSON.stringify({ helper: 'true', data_dir: dataDir }));
      if (process.geteuid?.() === 0) chownSync(site.path('site.seed'), 65_534, 0);
      expect(await slipway(['init', site.directory, '--host', '127.0.0.2', '--force'])).toMatchObject({
        code: 0,
      });

      expect(added.filter((name) => existsSync(site.path(name)))).toEqual(added);
      expect(statSync(site.path('node-ca-key.pem')).uid).toBe(statSync(site.path('site.seed')).uid);
      const { node_keys, data_dir } = parse(site.read('provisioner.yaml'));
      expect([node_keys, data_dir]).toEqual([undefined, dataDir]);
    },
  );

  test.each([
    { name: 'node-ca-key.pem', damage: () => {} },
    { name: 'site.seed', damage: (path: string) => writeFileSync(path, 'not a key') },
    { name: 'provisioning.secret', damage: (path: string) => writeFileSync(path, '\n') },
    { name: 'certs/ca-key.pem', damage: () => {} },
    { name: 'agent.yaml', damage: (path: string) => mkdirSync(path) },
  ])('writes nothing if $name is unusable', async ({ name, damage }) => {
    const site = await createdSite();
    rmSync(site.path(name));
    damage(site.path(name));
    const before = snapshot(site.directory);
    const result = await slipway(['init', site.directory, '--host', '127.0.0.2', '--force']);
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining(name) });
    expect(snapshot(site.directory)).toEqual(before);
  });
});

describe('slipway init on an existing site', () => {
  test('keeps a copy of each edited file, and of no other', async () => {
    const site = await createdSite();
    for (const text of ['first', 'second', undefined]) {
      if (text) writeFileSync(site.path('helper.sh'), text);
      await slipway(['init', site.directory, '--host', '127.0.0.1', '--force']);
    }
    expect(Object.values(snapshot(site.path('replaced'))).toSorted()).toEqual(['first', 'second']);
  });

  test('keeps the layout and the volume of a compose site', async () => {
    const directory = newDirectory();
    const compose = () => parse(readFileSync(join(directory, 'docker-compose.yml'), 'utf8'));
    await slipway(['init', directory, '--host', '127.0.0.1', '--compose', '--production']);
    const { name } = compose().volumes.data;
    const env = readFileSync(join(directory, '.env'), 'utf8');
    await slipway(['init', directory, '--host', 'site.example.net', '--force']);
    expect(compose().volumes.data).toEqual({ name });
    expect(readFileSync(join(directory, '.env'), 'utf8')).toBe(env);
    expect(compose().services.discovery.ports).toContain('7410:7410');
    expect(existsSync(join(directory, 'provisioner.yaml'))).toBe(false);
  });

  test('keeps the database of a cluster member', async () => {
    const site = await createdSite();
    writeFileSync(site.path('provisioner.yaml'), 'cluster: { url_file: db.url, name: m1 }');
    await slipway(['init', site.directory, '--host', '127.0.0.1', '--force']);
    expect(parse(site.read('provisioner.yaml')).cluster).toEqual({ url_file: 'db.url', name: 'm1' });
  });

  test('refuses to choose a new volume if the compose file is lost', async () => {
    const directory = newDirectory();
    await slipway(['init', directory, '--host', '127.0.0.1', '--compose']);
    rmSync(join(directory, 'docker-compose.yml'));
    const before = snapshot(directory);
    expect(await slipway(['init', directory, '--host', '127.0.0.1', '--force'])).toMatchObject({ code: 1 });
    expect(snapshot(directory)).toEqual(before);
  });

  test('refuses to move it into containers, which would abandon its data', async () => {
    const { directory } = await createdSite();
    const before = snapshot(directory);
    const result = await slipway(['init', directory, '--host', '127.0.0.1', '--compose', '--force']);
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining('slipway restore') });
    expect(snapshot(directory)).toEqual(before);
  });
});

describe('the output of slipway init', () => {
  const modes = [[], ['--publish'], ['--production'], ['--production', '--compose'], ['--kubernetes']];
  const cases = modes.flatMap((mode) => [
    { flags: ['--host', '127.0.0.1', ...mode] },
    { flags: ['--host', 'site.example.net', ...mode] },
  ]);
  cases.push({ flags: ['--host', 'site.example.net', '--no-context'] });

  test.each(cases)('fits in 80 columns with $flags', async ({ flags }) => {
    const HOME = testFolder();
    const { provisioner } = await freePorts(['provisioner']);
    const env = { HOME, SLIPWAY_PROVISIONER: `127.0.0.1:${provisioner}` };
    // A trial in containers cannot be converted while it is stopped.
    const isStoppedTrial = flags.includes('127.0.0.1') && flags.includes('--kubernetes');
    for (const more of [[], isStoppedTrial ? ['--force'] : ['--force', '--production', '--yes']]) {
      const { code, out } = await slipway(['init', join(HOME, 'site'), ...flags, ...more], { env });
      expect(code).toBe(0);
      const isOneWord = (line: string) => /^ *(export )?\S+( \\)?$/.test(line);
      expect(out.split('\n').filter((line) => line.length > 80 && !isOneWord(line))).toEqual([]);
    }
  });

  test.each([
    { flags: [], holder: 'operator', profiles: '/site/profiles.yaml' },
    { flags: ['--production'], holder: 'admin', profiles: ' ./profiles.yaml' },
    { flags: ['--production', '--compose'], holder: 'admin', profiles: ' provisioner/profiles.yaml' },
  ])('names the $holder and the profiles with $flags', async ({ flags, holder, profiles }) => {
    const { out } = await slipway(['init', join(testFolder(), 'site'), '--host', '127.0.0.1', ...flags]);
    const text = out.replaceAll('\n', ' ');
    expect(text).toContain(`as the site's ${holder}`);
    expect(text).toContain(profiles);
  });

  test('keeps a site under rootless Docker running, as the user who can read its files', async () => {
    const site = testFolder();
    const env = { _SLIPWAY_ENGINE: 'docker:rootless' };
    const { out } = await slipway(['init', site, '--host', '192.0.2.1', '--compose'], { env });
    expect(out).toMatch(/ {2}loginctl enable-linger\n.* {2}docker compose up -d\n/s);
    const { services } = parse(readFileSync(join(site, 'docker-compose.yml'), 'utf8'));
    expect([services.discovery.user, services.provisioner.user]).toEqual(['0:0', '0:0']);
  });
});
