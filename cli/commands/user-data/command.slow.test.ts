import { execFileSync, spawnSync } from 'node:child_process';
import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { Contexts } from '../../../client/contexts.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { certificateSha256 } from '../../../shared/trust/report-envelope.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { LocalIssuer } from '../../../test/support/issuers/local.ts';
import { encodings } from '../../../test/support/text-encodings.ts';
import { newMachine } from '../../../test/support/user-data-machine.ts';
import { saveContext } from '../../connection/context-store.ts';
import { freePorts } from '../../demo/launch/ports.ts';

const archive = '!<arch>\nthe package';
const sha256 = createHash('sha256').update(archive).digest('hex');

async function newSite(initFlags = ['--host', 'site.example.net']) {
  const root = testFolder();
  const directory = join(root, `Ann's site`);
  const env = { HOME: root };
  await slipway(['init', directory, ...initFlags], { env });
  const write = (name: string, content: string | Buffer) => {
    writeFileSync(join(root, name), content, { mode: 0o755 });
    return join(root, name);
  };
  return { root, directory, write, run: (...flags: string[]) => slipway(['user-data', ...flags], { env }) };
}

/** Parses a cloud-config document as cloud-init does. */
function contentOf(userData: string) {
  expect(userData).toMatch(/^#cloud-config\n[\n -~]*$/);
  const { write_files: files, runcmd } = parse(userData, { version: '1.1' });
  const [token, settings] = files;
  return { files, token: token.content, settings: parse(settings.content), script: runcmd[0][2] };
}

/** Serves the package at every path except /missing and /login. */
async function startServer() {
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    response.writeHead(url === '/missing' ? 404 : 200).end(url === '/login' ? '<html>' : archive);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { requests, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

describe('slipway user-data --join', () => {
  async function siteWithRule(...initFlags: string[]) {
    const site = await newSite(['--host', '127.0.0.1', ...initFlags]);
    const address = `127.0.0.1:${(await freePorts(['api'])).api}`;
    const file = join(site.directory, 'provisioner.yaml');
    const rule = new LocalIssuer().rule(join(site.root, 'keys.json'));
    writeFileSync(file, stringify({ ...parse(readFileSync(file, 'utf8')), listen: address, join: [rule] }));
    const flags = ['--agent-config', site.write('join.yaml', 'join_command: get-jwt'), '--timeout', '1s'];
    return { ...site, address, flags };
  }

  test("writes a lasting token for the rule's names, also if a single provisioner is stopped", async () => {
    const { run, flags } = await siteWithRule();
    const { out, err } = await run('--join', 'cloud', ...flags);
    const claims = readProvisioningToken(contentOf(out).token);
    expect(claims).toMatchObject({
      joinRule: 'cloud',
      identities: ['i-*'],
      maxUses: undefined,
      expiresAt: undefined,
    });
    expect(JSON.parse(claims.forHelperJson)).toMatchObject({ purpose: 'slipway_join', sub: 'slipway_join' });
    expect(err).toContain('the provisioner does not answer');
    expect(await run('--join', 'cloud')).toMatchObject({
      code: 2,
      err: expect.stringContaining('join_command'),
    });
    expect(await run('--join', 'db', ...flags)).toMatchObject({
      code: 2,
      err: expect.stringContaining('it has cloud'),
    });
  });

  test('needs an answer from a site on Kubernetes, at the address in its context', async () => {
    const { run, flags, root, address } = await siteWithRule('--kubernetes', '--context', 'k');
    const contexts = Contexts.required({ HOME: root });
    await saveContext(contexts, 'k', { ...contexts.read('k'), provisioner: address }, true);
    expect(await run('--join', 'cloud', ...flags)).toMatchObject({
      out: '',
      err: expect.stringContaining(address),
    });
  });
});

describe('slipway user-data', () => {
  test.each(['cloud-config', 'shell'])(
    'writes %s whose token can be revoked by that file',
    async (format) => {
      const site = await newSite();
      const { out, err } = await site.run('--format', format);
      const list = join(site.directory, 'revoked-tokens.txt');
      await slipway(['token', 'revoke', site.write('user-data', out), '--revoked-tokens', list]);
      expect(readFileSync(list, 'utf8')).toContain(`sha256:${/fingerprint is (\w{64})/.exec(err)?.[1]}`);
    },
  );

  test("finds the site by its context, and prints a single-use token with the site's secret", async () => {
    const site = await newSite();
    const { code, out, err } = await site.run();
    const { files, token, settings, script } = contentOf(out);
    expect(code).toBe(0);
    expect(files).toMatchObject([
      { path: '/etc/slipway/provisioning.jwt', permissions: '0600' },
      { path: '/etc/slipway/agent.yaml', permissions: '0600' },
    ]);
    expect(settings).toEqual({
      discovery: 'site.example.net:7410',
      call_home: true,
      call_home_keep_open: true,
    });
    const claims = readProvisioningToken(token);
    const read = (name: string) => readFileSync(join(site.directory, name), 'utf8');
    const caSha256 = certificateSha256(new X509Certificate(read('certs/ca.pem')).raw);
    expect(claims).toMatchObject({ maxUses: 1, requiresApproval: false, caSha256 });
    expect(claims.secret?.reveal()).toBe(read('provisioning.secret').trim());
    expect(claims.expiresAt).toBeCloseTo(Date.now() / 1000 + 86_400, -3);
    expect(script + err).not.toContain(token);
    const verify = [
      'token',
      'verify',
      site.write('t.jwt', token),
      '--key',
      join(site.directory, 'site.public'),
    ];
    expect(await slipway(verify)).toMatchObject({ code: 0 });
  });

  test("takes the token's limits from flags", async () => {
    const { directory } = await newSite();
    const flags = ['--uses', '5', '--identity', 'Web-*', '--require-approval', '--validity', 'never'];
    const claims = readProvisioningToken(
      contentOf((await slipway(['user-data', '--site', directory, ...flags])).out).token,
    );
    expect(claims).toMatchObject({ maxUses: 5, identities: ['web-*'], requiresApproval: true });
    expect(claims.expiresAt).toBeUndefined();
  });

  test('explains how to turn node_keys on', async () => {
    const site = await newSite();
    const file = join(site.directory, 'provisioner.yaml');
    writeFileSync(file, `${readFileSync(file, 'utf8')}node_keys: off\n`);
    expect(await site.run()).toEqual({
      code: 2,
      out: '',
      err: expect.stringContaining('node_keys: optional'),
    });
  });

  const activate = `echo "it's $(id) \`id\`" \\ é\u{1f600}\u2028\u0085\x7f\tEND\n: {{ no }} #`;
  const settings = {
    call_home: false,
    labels: { on: 'no' },
    services: { web: { paths: ['/a b'], activate } },
  };
  const yaml = stringify(settings);

  test.each([
    ['UTF-8', yaml],
    ['a byte order mark and CRLF', `\ufeff${yaml.replaceAll('\n', '\r\n')}`],
    ['UTF-16', Buffer.from(`\ufeff${yaml}`, 'utf16le')],
  ])('keeps the text of agent settings with %s', async (_name, content) => {
    const site = await newSite();
    const { out } = await site.run('--agent-config', site.write('a.yaml', content));
    expect(contentOf(out).settings).toMatchObject(settings);
  });

  test.each([
    ['labels: {}\nservices:\n  web: { paths: [/a], activte: x }', /services.web.activte: unknown.*line 3/],
    [Buffer.from('hooks: { activate: echo é }', 'latin1'), /save it as UTF-8/],
  ])('rejects the agent settings %s', async (content, message) => {
    const site = await newSite();
    const result = await site.run('--agent-config', site.write('a.yaml', content));
    expect(result).toEqual({ code: 2, out: '', err: expect.stringMatching(message) });
  });

  test('warns about an empty file of agent settings', async () => {
    const site = await newSite();
    const result = await site.run('--agent-config', site.write('a.yaml', ''));
    expect(result).toMatchObject({ code: 0, err: expect.stringContaining('a.yaml has no settings') });
  });

  test.each([
    ['--site', '/nonexistent'],
    ['--uses', '0'],
    ['--install', 'a; reboot'],
    ['--install', '-y'],
    ['--install', 'ssh-'],
    ['--package-url', 'file:///a.deb'],
    ['--package-sha256', sha256],
    ['--retry-for', '2d'],
    ['--retry-for', 'long'],
    ['--ssh-authorized-key', '/nonexistent'],
  ])('rejects %s %s', async (...flags) => {
    expect(await (await newSite()).run(...flags)).toMatchObject({ code: 2, out: '' });
  });

  test('takes the hash from a flag, a file or one download', async () => {
    const [site, { url, requests }] = [await newSite(), await startServer()];
    for (const flags of [
      ['--package-sha256', sha256.toUpperCase()],
      ['--package-file', site.write('a.deb', archive)],
      [],
    ])
      expect((await site.run('--package-url', `${url}/a.deb`, ...flags)).out).toContain(sha256);
    expect(requests).toEqual(['/a.deb']);
  });

  test.each([
    ['/missing', 'status 404'],
    ['/login', 'not a .deb'],
  ])('prints no user data if the URL is %s', async (path, message) => {
    const result = await (await newSite()).run('--package-url', (await startServer()).url + path);
    expect(result).toEqual({ code: 1, out: '', err: expect.stringContaining(message) });
  });
});

test('--ephemeral marks the token', async () => {
  const { out } = await (await newSite()).run('--ephemeral', '1h');
  expect(readProvisioningToken(parse(out).write_files[0].content).ephemeralSeconds).toBe(3_600);
});

describe('--managed', () => {
  test('overrides the file of agent settings', async () => {
    const site = await newSite();
    const { out } = await site.run('--managed', '--agent-config', site.write('a.yaml', 'managed: false'));
    expect(contentOf(out).settings.managed).toBe(true);
  });
});

describe('--output', () => {
  test('writes a private file, whatever was at the path', async () => {
    const site = await newSite();
    for (const name of ['old', 'target']) chmodSync(site.write(name, 'x'.repeat(20_000)), 0o660);
    symlinkSync('target', join(site.root, 'link'));
    for (const path of ['new', 'old', 'link'].map((name) => join(site.root, name))) {
      expect(await site.run('--output', path)).toMatchObject({ code: 0, out: '' });
      expect(statSync(path).mode & 0o777).toBe(0o600);
      expect(contentOf(readFileSync(path, 'utf8')).settings.call_home).toBe(true);
    }
  });

  test("replaces earlier user data in the site's directory, but no other file there", async () => {
    const site = await newSite();
    for (const [name, code] of [
      ['user-data.yaml', 0],
      ['user-data.yaml', 0],
      ['provisioner.yaml', 2],
    ] as const)
      expect(await site.run('--output', join(site.directory, name))).toMatchObject({ code });
  });

  test('keeps the file if the command fails or reads it', async () => {
    const site = await newSite();
    const path = site.write('a.yaml', 'labels: {}');
    const missing = `${(await startServer()).url}/missing`;
    expect(await site.run('--output', path, '--package-url', missing)).toMatchObject({ code: 1 });
    expect(await site.run('--output', path, '--agent-config', path)).toMatchObject({ code: 2 });
    expect(readFileSync(path, 'utf8')).toBe('labels: {}');
    expect((await site.run('--output', site.root)).err).toContain('not a regular file');
  });
});

describe.skipIf(spawnSync('ssh-keygen', ['-?']).error)('--ssh-authorized-key (needs ssh-keygen)', () => {
  function newKey(type: string) {
    const path = join(testFolder(), 'key');
    execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-C', 'Zoë: #1', '-f', path]);
    return { path, line: readFileSync(`${path}.pub`, 'utf8').trim() };
  }

  test('reads files as people save them', async () => {
    const [site, first, second, third] = [await newSite(), newKey('ed25519'), newKey('ecdsa'), newKey('rsa')];
    const restricted = `from="10.0.0.1",command="echo a b" ${second.line}`;
    const ssh2 = execFileSync('ssh-keygen', ['-e', '-f', `${third.path}.pub`], { encoding: 'utf8' });
    for (const encode of Object.values(encodings)) {
      const file = site.write('keys', encode(`# the team\n\n ${first.line} \n${restricted}\n${ssh2}`));
      const { out } = await site.run(
        '--ssh-authorized-key',
        file,
        '--ssh-authorized-key',
        `${first.path}.pub`,
      );
      expect(parse(out, { version: '1.1' }).ssh_authorized_keys).toEqual([
        first.line,
        restricted,
        third.line.split(' ', 2).join(' '),
      ]);
    }
  });

  test('rejects anything else without quoting it', async () => {
    const [site, { path, line }] = [await newSite(), newKey('ed25519')];
    for (const [content, message] of [
      [`${line}\n${readFileSync(path, 'utf8')}`, 'private key'],
      ['PuTTY-User-Key-File-3: ssh-ed25519\nAAAA', 'private key'],
      [`${line}\n${line.slice(0, 60)}\n${line.slice(60)}`, 'line 2 is not a complete public key'],
      ['# nobody', 'no key'],
      [`${line}\n`.repeat(1000), 'the limit is 65536'],
    ] as const) {
      const result = await site.run('--ssh-authorized-key', site.write('keys', content));
      expect(result).toEqual({ code: 2, out: '', err: expect.stringContaining(message) });
      expect(result.err).not.toContain(line.slice(12, 50));
    }
  });
});

describe('the shell script', () => {
  async function runScript(path: string, hash: string) {
    const [machine, { url, requests }] = [await newMachine(), await startServer()];
    machine.packageManager('apt-get');
    const config = machine.at('a.yaml');
    writeFileSync(config, stringify({ jwt_file: "it's $(a) token", hooks: { check: `'"$a\\n%s` } }));
    const flags = ['--install', 'nginx', '--agent-config', config, '--package-url', url + path];
    const { failed, stderr, calls } = await machine.boot([...flags, '--package-sha256', hash]);
    return {
      failed,
      stderr,
      calls: calls.replace(/^(sleep|uname) .*\n/gm, ''),
      etc: machine.at('etc'),
      requests,
    };
  }

  test('installs the packages, writes private files and starts the agent without waiting', async () => {
    const path = "/it's$(id)[1].deb?a=1&b=2";
    const { failed, calls, etc, requests } = await runScript(path, sha256);
    expect({ failed, requests }).toEqual({ failed: false, requests: [path] });
    expect(calls).toMatch(/install nginx\n(.*\n)+.*install \S+\.deb\n.*enable.*\n.*restart --no-block.*\n$/);
    expect(statSync(join(etc, "it's $(a) token")).mode & 0o777).toBe(0o600);
    expect(parse(readFileSync(join(etc, 'agent.yaml'), 'utf8')).hooks).toEqual({ check: `'"$a\\n%s` });
  });

  test.each([
    ['/missing', /404.*cannot download the agent package/s],
    ['/login', new RegExp(`instead of ${sha256}`)],
  ])('changes nothing if the package is at %s', async (path, message) => {
    const { etc, ...result } = await runScript(path, sha256);
    expect(result).toMatchObject({ failed: true, calls: '', stderr: expect.stringMatching(message) });
    expect(existsSync(etc)).toBe(false);
  });
});
