import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.js';
import { slipway, testFolder } from '../../test/support/fakes/fake-terminal.js';

const archive = '!<arch>\nthe package';
const sha256 = createHash('sha256').update(archive).digest('hex');

async function newSite() {
  const root = testFolder();
  const directory = join(root, `Ann's site`);
  const env = { HOME: root };
  await slipway(['init', directory, '--host', 'site.example.net'], { env });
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

describe('slipway user-data', () => {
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
    const unlimited = readProvisioningToken(readFileSync(join(site.directory, 'provisioning.jwt'), 'utf8'));
    expect(claims).toMatchObject({ maxUses: 1, requiresApproval: false, caSha256: unlimited.caSha256 });
    expect(claims.secret?.reveal()).toBe(unlimited.secret?.reveal());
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
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^node_keys:.*/m, ''));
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

describe('the shell script', () => {
  /** Runs it below a temporary root, with an apt-get and a systemctl that only record their arguments. */
  async function runScript(path: string, hash: string) {
    const [site, { url, requests }] = [await newSite(), await startServer()];
    const etc = join(site.root, 'etc');
    mkdirSync(join(site.root, 'bin'));
    for (const name of ['apt-get', 'systemctl'])
      site.write(`bin/${name}`, `#!/bin/sh\necho ${name} "$@" >>"$HOME/calls"`);
    const config = site.write(
      'a.yaml',
      stringify({ jwt_file: "it's $(a) token", hooks: { check: `'"$a\\n%s` } }),
    );
    const flags = [
      '--install',
      'nginx',
      '--agent-config',
      config,
      '--package-url',
      url + path,
      '--package-sha256',
      hash,
    ];
    const script = (await site.run('--format', 'shell', ...flags)).out.replaceAll('/etc/slipway', etc);
    const env = { HOME: site.root, PATH: `${site.root}/bin:${process.env.PATH}` };
    const { failed, stderr } = await new Promise<{ failed: boolean; stderr: string }>((resolve) => {
      execFile(site.write('script', script), { env }, (error, _out, stderr) =>
        resolve({ failed: error !== null, stderr }),
      );
    });
    const calls = existsSync(join(site.root, 'calls')) ? readFileSync(join(site.root, 'calls'), 'utf8') : '';
    return { failed, stderr, calls, etc, requests };
  }

  test('installs the packages, writes private files and starts the agent without waiting', async () => {
    const path = "/it's$(id)[1].deb?a=1&b=2";
    const { failed, calls, etc, requests } = await runScript(path, sha256);
    expect({ failed, requests }).toEqual({ failed: false, requests: [path] });
    expect(calls).toMatch(/install nginx\n.*install \S+\.deb\n.*enable.*\n.*restart --no-block.*\n$/);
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
