// Tests `slipway demo --profiles` with real processes.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { snapshot } from '../support/directory-snapshot.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { Service } from './agent/site.ts';

const extended = { tags: 'extended' };

/** A directory with the profiles in `site`, and with the home and temporary directories of the demo. */
class Workspace {
  readonly root = temporaryDirectory();
  readonly site = join(this.root, 'site');
  readonly tmp = join(this.root, 'tmp');

  constructor(files: Readonly<Record<string, string>> = {}) {
    for (const name of ['site', 'tmp', 'home']) mkdirSync(join(this.root, name));
    for (const [path, text] of Object.entries(files)) this.write(path, text);
  }

  static ofExampleSite(): Workspace {
    const workspace = new Workspace();
    cpSync(join(projectRoot(), 'examples/site'), workspace.site, { recursive: true });
    return workspace;
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.site, path)), { recursive: true });
    writeFileSync(join(this.site, path), text);
  }

  edit(path: string, change: (text: string) => string): void {
    this.write(path, change(readFileSync(join(this.site, path), 'utf8')));
  }

  rehearse(flags: readonly string[] = [], env: Readonly<Record<string, string>> = {}): Service {
    const home = join(this.root, 'home');
    const directories = { HOME: home, XDG_CONFIG_HOME: home, TMPDIR: this.tmp };
    const demo = new Service(['demo', '--profiles', this.site, ...flags], { ...directories, ...env });
    onTestFinished(async () => void (await demo.stop()));
    return demo;
  }

  /** Reads a file that a node has received, while the demo's directory exists. */
  received(identity: string, path: string): string {
    const [demo = ''] = readdirSync(this.tmp);
    return readFileSync(join(this.tmp, demo, 'nodes', identity, 'helper-files', path), 'utf8');
  }
}

/** Counts the connections to a new loopback port. */
async function startListener(): Promise<{ readonly address: string; connections(): number }> {
  let connections = 0;
  const server = createServer((socket) => {
    connections++;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, connections: () => connections };
}

function identityFlags(...names: string[]): string[] {
  return names.flatMap((name) => ['--identity', `${name}.example.net`]);
}

test('confirms every node of the example site, and leaves no trace', async () => {
  const workspace = Workspace.ofExampleSite();
  const before = snapshot(workspace.root);
  const demo = workspace.rehearse();
  expect(await demo.exited, demo.output).toBe(0);
  expect(demo.output).toContain('4 of 4 nodes confirmed');
  expect(demo.output).toMatch(
    /^lb-1\.example\.net: confirmed, profile balancer\n {2}file +\/etc\/haproxy\/haproxy\.cfg$/m,
  );
  expect(demo.output).toMatch(/^ {2}certificate +\/etc\/haproxy\/site\.pem for www\.example\.net$/m);
  expect(snapshot(workspace.root)).toEqual(before);
});

test('names the nodes, the file and the line of a template that does not parse', async () => {
  const workspace = Workspace.ofExampleSite();
  workspace.edit('templates/nginx.conf', (text) => text.replace('data.address', 'data.adress'));
  const demo = workspace.rehearse();
  expect(await demo.exited, demo.output).toBe(1);
  expect(demo.output.match(/^\S+(?=: failed: templates\/nginx\.conf, line 2: )/gm)).toEqual([
    'web-1.example.net',
    'web-2.example.net',
  ]);
  expect(demo.output).not.toContain('db-1.example.net');
});

test("reports each failure, uses none of the site's secrets, hooks and addresses, and writes nothing beside them", async () => {
  const listener = await startListener();
  const workspace = new Workspace();
  const outside = join(workspace.root, 'outside');
  workspace.write('../secrets/password/good.example.net', 'the real password');
  workspace.write('broken.conf', 'first\n{{ facts.rack }}\n');
  workspace.write(
    'profiles.yaml',
    `secrets_dir: ${workspace.root}/secrets
profiles:
  - name: good
    match: { identity: good.example.net, labels: { zone: eu }, extensions: { team: blue } }
    secrets: [password, tls.key]
    vars: { name: password }
    configuration: { loglevel: info }
    files:
      - { path: ${outside}/app.conf, content: "{{ secrets[vars.name] }} {{ facts.os.codename }} {{ facts.cpu.count }}" }
      - { path: ${outside}/key, content: "{{ secrets['tls.key'] }}", encoding: base64 }
    services:
      app: { paths: [${outside}], activate: touch ${workspace.root}/hook-ran }
    discovery: ["${listener.address}"]
    upgrade: 98.0.0
    agent_release:
      version: 99.0.0
      arm64: { url: "http://${listener.address}/agent.tar.gz", sha256: "${'ab'.repeat(32)}" }
  - { name: broken, match: { identity: broken.example.net }, files: [{ path: a, template: broken.conf }] }
  - { name: refused, match: { identity: refused.example.net }, refuse: not in the inventory }
  - { name: attested, match: { tpm: { certified: true } }, files: [{ path: a, content: a }] }
`,
  );
  const before = snapshot(workspace.root);
  const values = ['--label', 'zone=eu', '--extension', 'team=blue', '--fact', 'os.codename=trixie'];
  const demo = workspace.rehearse([...identityFlags('good', 'broken', 'refused', 'other'), ...values], {
    SLIPWAY_SECRETS_DIR: join(workspace.root, 'secrets'),
    SLIPWAY_DATA_DIR: outside,
    SLIPWAY_DISCOVERY: listener.address,
  });
  expect(await demo.exited, demo.output).toBe(1);
  expect(demo.output.split('\n')).toEqual(
    expect.arrayContaining([
      'good.example.net: confirmed, profile good',
      `  service        app for ${outside}`,
      `  discovery      ${listener.address}`,
      '  agent release  99.0.0',
      expect.stringMatching(/^broken\.example\.net: failed with PROFILE_FAILED: broken\.conf, line 2: /),
      'refused.example.net: refused by the profile refused: not in the inventory',
      expect.stringMatching(/^other\.example\.net: no profile matches/),
      expect.stringMatching(/^note: .*TPM.*attested/),
      expect.stringMatching(/^1 of 4 nodes confirmed/),
    ]),
  );
  expect(workspace.received('good.example.net', `${outside}/app.conf`)).toBe('PLACEHOLDERpassword0 trixie 2');
  expect(listener.connections()).toBe(0);
  const after = Object.entries(snapshot(workspace.root));
  expect(Object.fromEntries(after.filter(([path]) => !path.startsWith('tmp/slipway-demo-')))).toEqual(before);
});

test(
  "rehearses the tutorial's profiles, saved with a BOM and CRLF, beside the dashboard",
  extended,
  async () => {
    const tutorial = readFileSync(join(projectRoot(), 'docs/tutorial.md'), 'utf8');
    const [, profiles = ''] = /```yaml\n(.*?)```/s.exec(tutorial) ?? [];
    const workspace = new Workspace({ 'profiles.yaml': `\ufeff${profiles.replaceAll('\n', '\r\n')}` });
    const demo = workspace.rehearse([...identityFlags('web-1', 'db-1'), '--ui', '--no-open']);
    await demo.logged(/^2 of 2 nodes confirmed/);
    expect(demo.output).toMatch(/^ {2}service +nginx for \/etc\/nginx$/m);
    expect(demo.output).toMatch(/^ {2}hook +services.nginx.activate$/m);
    expect(workspace.received('db-1.example.net', 'role')).toBe('database\n');
    expect(workspace.received('web-1.example.net', '/etc/nginx/conf.d/site.conf')).toMatch(/^server \{\n/);
    const [url = ''] = /^http:\S+/m.exec(demo.output) ?? [];
    expect((await fetch(url)).status).toBe(200);
    workspace.edit('profiles.yaml', (text) => text.replace('database', 'replica'));
    const printedCommands = demo.output.match(/^ {2}(?:\.|slipway) .*/gm) ?? [];
    const output = execFileSync('sh', ['-ec', `${printedCommands.join('\n')} --yes`], {
      encoding: 'utf8',
      stdio: 'pipe',
    });
    expect(output).toContain('Add the first profiles');
    expect(workspace.received('db-1.example.net', 'role')).toBe('replica\n');
    expect(await demo.stop('SIGINT')).toBe(0);
    expect(readdirSync(workspace.tmp)).toEqual([]);
  },
);

test('with --ui, lets the printed command replace a placeholder', extended, async () => {
  const demo = Workspace.ofExampleSite().rehearse(['--ui', '--no-open']);
  await demo.logged(/^4 of 4 nodes confirmed/);
  const [setup] = /^ {2}\. .*/m.exec(demo.output) ?? [];
  const script = `${setup}; echo new | slipway secret set stats_password; slipway update --all --yes`;
  expect(execFileSync('sh', ['-ec', script], { encoding: 'utf8', stdio: 'pipe' })).toContain('1 updated');
});

test.each([
  { names: ['held'], flags: [], code: 1, text: 'note: --allow-deferred accepts' },
  {
    names: ['held', 'other'],
    flags: ['--allow-deferred'],
    code: 1,
    text: 'other.example.net: no profile matches',
  },
  { names: ['held'], flags: ['--allow-deferred'], code: 0, text: 'deferred by the profile held: audit' },
])(
  'exits with $code for the nodes $names with the flags $flags',
  extended,
  async ({ names, flags, code, text }) => {
    const workspace = new Workspace({
      'profiles.yaml': 'profiles: [{ name: held, match: { identity: "held.*" }, defer: audit }]',
    });
    const demo = workspace.rehearse([...identityFlags(...names), ...flags]);
    expect(await demo.exited, demo.output).toBe(code);
    expect(demo.output).toContain(text);
  },
);

test('with --keep, runs on after a failure, and escapes the names in its report', extended, async () => {
  const workspace = new Workspace({
    'profiles.yaml': 'profiles: [{ name: "off\\u202e", match: { identity: "*" }, shutdown: retired }]',
  });
  const demo = workspace.rehearse([...identityFlags('old'), '--keep']);
  await demo.logged(/services are running until Ctrl-C/);
  expect(demo.output).toMatch(/^old\.example\.net: shut down by the profile off\S+: retired$/m);
  expect(demo.output).not.toContain('\u202e');
  expect(await demo.stop('SIGINT')).toBe(1);
});

test.each([
  { source: '../private', problem: 'not a relative path within the directory' },
  { source: 'link', problem: 'outside the directory of the profiles file' },
  { source: 'secrets/password', problem: 'is in secrets_dir' },
])('refuses to read the source $source', extended, async ({ source, problem }) => {
  const workspace = new Workspace({
    '../private': 'private',
    'secrets/password': 'private',
    'profiles.yaml': `secrets_dir: secrets\nprofiles: [{ name: a, match: { identity: "*" }, files: [{ path: a, source: ${source} }] }]`,
  });
  symlinkSync('../private', join(workspace.site, 'link'));
  const demo = workspace.rehearse(identityFlags('a'));
  expect(await demo.exited, demo.output).toBe(1);
  expect(demo.output).toContain(problem);
  expect(readdirSync(workspace.tmp)).toEqual([]);
});

test('points out a release that only arm64 nodes can take', extended, async () => {
  const arm64 = { url: 'https://releases.invalid/agent.tar.gz', sha256: 'ab'.repeat(32) };
  const profile = {
    name: 'edge',
    match: { identity: '*' },
    files: [{ path: 'role', content: 'edge' }],
    agent_release: { version: '9.0.0', arm64 },
  };
  const demo = new Workspace({ 'profiles.yaml': JSON.stringify({ profiles: [profile] }) }).rehearse(
    identityFlags('edge-1'),
  );
  await expect
    .poll(() => demo.output, { timeout: 150_000 })
    .toContain('agent_release has no amd64 entry in the profile edge');
});
