import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { newMachine } from '../../../test/support/user-data-machine.ts';

const packages = {
  'slipway-agent_1.2.3_amd64.deb': randomBytes(100_000),
  'slipway-agent_1.2.3_arm64.deb': randomBytes(10),
  'slipway-agent-1.2.3-1.aarch64.rpm': randomBytes(10),
};

function releaseFolder(files: Record<string, Buffer> = packages): string {
  const folder = testFolder();
  const sums = Object.entries(files).map(([name, content]) => {
    writeFileSync(join(folder, name), content);
    return `${createHash('sha256').update(content).digest('hex')}  ${name}\n`;
  });
  writeFileSync(join(folder, 'SHA256SUMS'), sums.join(''));
  return folder;
}

const agent = (mode: string, wait = 'echo web-1 is configured >&2') => `case $1 in
  --help) echo '  wait   Wait' ;;
  status) echo '${JSON.stringify({ identity: 'web-1', mode }, null, 2)}' ;;
  wait) ${wait} ;;
esac`;

/** A Debian server whose package manager keeps a copy of the package that it installs. */
async function newServer() {
  const machine = await newMachine();
  mkdirSync(machine.at('systemd'));
  machine.program('id', 'echo 0');
  machine.packageManager(
    'apt-get',
    `echo "skips start: \${SLIPWAY_UPGRADE_VERSION+yes}" >>"$HOME/calls"; echo noise`,
  );
  machine.program('slipway-agent', agent('provisioning'));
  const release = releaseFolder();
  const script = (...flags: string[]) => machine.render('--release', release, ...flags);
  const expectUntouched = () =>
    expect(
      ['etc', 'installed', ...readdirSync(machine.at('tmp'))].filter(
        (name) => existsSync(machine.at(name)) || name.startsWith('tmp'),
      ),
    ).toEqual([]);
  return { ...machine, release, script, expectUntouched };
}

describe.each(['/bin/sh', '/bin/bash'])('with %s', (shell) => {
  test.each(['pipe', 'run'] as const)('%s installs the package, and prints the result', async (how) => {
    const server = await newServer();
    const result = await server[how](await server.script('--name', 'Web-1.example.net'), shell);
    expect(result).toMatchObject({ failed: false, stderr: expect.stringMatching(/web-1 is configured\n$/) });
    expect(result.stderr).not.toContain('noise');
    expect(result.calls).toMatch(
      /skips start: yes\n.*systemctl restart slipway-agent.service\n.*wait .* --timeout 120s\n$/s,
    );
    expect(readFileSync(server.at('installed')).equals(packages['slipway-agent_1.2.3_amd64.deb'])).toBe(true);
    expect(parse(readFileSync(server.at('etc/agent.yaml'), 'utf8')).identity).toBe('web-1.example.net');
    expect(readProvisioningToken(readFileSync(server.at('etc/provisioning.jwt'), 'utf8'))).toMatchObject({
      identities: ['web-1.example.net'],
      maxUses: 1,
    });
  });

  test('a transfer that is cut anywhere installs nothing', async () => {
    const server = await newServer();
    const script = await server.script('--install', 'nginx');
    const commandsEnd = script.indexOf('\n}\n#--');
    const cuts = [
      250,
      2_000,
      script.indexOf('\n{\n') + 2_000,
      commandsEnd - 200,
      commandsEnd,
      commandsEnd + 2,
      commandsEnd + 9_000,
      -50_000,
      -9,
    ];
    for (const cut of cuts) {
      const result = await server.pipe(script.slice(0, cut), shell);
      expect(result, `at ${cut}`).toMatchObject({
        failed: true,
        stderr: expect.stringMatching(/arrived incomplete.* nothing was installed/),
      });
      expect(result.calls).not.toMatch(/apt-get|systemctl/);
      server.expectUntouched();
    }
  });
});

test.each([
  ['uname', 'echo aarch64', 'pass --platform deb-arm64'],
  ['uname', 'echo riscv64', 'no agent for this riscv64 machine'],
  ['apt-get', undefined, 'pass --platform tar-amd64'],
  ['dpkg', 'echo i386', 'not for this i386 system'],
  ['id', 'echo 1000', 'sudo sh'],
])('installs nothing if %s does "%s"', async (program, code, message) => {
  const server = await newServer();
  if (code === undefined) server.remove(program);
  else server.program(program, code);
  expect(await server.pipe(await server.script())).toMatchObject({
    failed: true,
    stderr: expect.stringContaining(message),
  });
  server.expectUntouched();
});

test('--output gets the same script, and replaces a longer file that has another link', async () => {
  const server = await newServer();
  writeFileSync(server.at('join.sh'), '#'.repeat(1_000_000));
  linkSync(server.at('join.sh'), server.at('link'));
  await server.userData('--release', server.release, '--output', server.at('join.sh'));
  const encoded = readFileSync(server.at('link'), 'utf8').split('\n# The agent package follows.\n')[1] ?? '';
  expect(encoded.replaceAll('\n', '')).toBe(packages['slipway-agent_1.2.3_amd64.deb'].toString('base64'));
});

test('--platform selects another package', async () => {
  const server = await newServer();
  server.packageManager('dnf');
  server.program('uname', 'echo aarch64');
  expect((await server.pipe(await server.script())).stderr).toContain('pass --platform rpm-arm64');
  expect(await server.pipe(await server.script('--platform', 'rpm-arm64'))).toMatchObject({ failed: false });
  expect(readFileSync(server.at('installed'))).toEqual(packages['slipway-agent-1.2.3-1.aarch64.rpm']);
});

test('fails if the node does, unless it does not wait', async () => {
  const server = await newServer();
  server.program('slipway-agent', agent('provisioning', 'exit 1'));
  expect(await server.pipe(await server.script('--wait', '5s'))).toMatchObject({
    failed: true,
    calls: expect.stringMatching(/--timeout 5s\n$/),
  });
  expect(await server.pipe(await server.script('--no-wait'))).toMatchObject({ failed: false });
});

test.each([
  ['configured', [], false],
  ['activating', [], false],
  ['configured', ['--name', 'other'], true],
])('a second run changes nothing on a node that is %s, with the flags %j', async (mode, flags, failed) => {
  const server = await newServer();
  await server.pipe(await server.script());
  const files = () =>
    ['agent.yaml', 'provisioning.jwt'].map((name) => readFileSync(server.at(`etc/${name}`), 'utf8'));
  const before = files();
  server.program('slipway-agent', agent(mode));
  rmSync(server.at('calls'));
  const result = await server.pipe(await server.script(...flags));
  expect(result).toMatchObject({
    failed,
    stderr: expect.stringMatching(/already the node web-1.*not changed/),
  });
  expect(result.calls).not.toMatch(/apt-get|restart/);
  expect(result.calls.includes('systemctl start')).toBe(!failed);
  expect(files()).toEqual(before);
});

test('keeps the settings of a node that is configured during the installation', async () => {
  const server = await newServer();
  await server.pipe(await server.script());
  rmSync(server.at('calls'));
  rmSync(server.at('installed'));
  server.packageManager('apt-get');
  server.program(
    'slipway-agent',
    `if [ -e "$HOME/installed" ]; then ${agent('configured')}; else ${agent('provisioning')}; fi`,
  );
  const result = await server.pipe(await server.script('--name', 'web-2'));
  expect(result).toMatchObject({ failed: true, calls: expect.not.stringContaining('restart') });
  expect(readFileSync(server.at('etc/agent.yaml'), 'utf8')).not.toContain('web-2');
});

test('--wait without a package also leaves a configured node alone', async () => {
  const server = await newServer();
  expect(await server.pipe(await server.render('--wait'))).toMatchObject({ failed: false });
  server.program('slipway-agent', agent('configured'));
  expect(await server.pipe(await server.render('--wait', '--name', 'web-2'))).toMatchObject({ failed: true });
  expect(readFileSync(server.at('etc/agent.yaml'), 'utf8')).not.toContain('web-2');
});

test('installs nothing else if the package has unmet dependencies', async () => {
  const server = await newServer();
  server.packageManager(
    'apt-get',
    'case "$*" in *.deb) echo "packages have unmet dependencies"; exit 100 ;; esac',
  );
  const result = await server.pipe(await server.script('--install', 'nginx'));
  expect(result).toMatchObject({ failed: true, stderr: expect.stringContaining('unmet dependencies') });
  expect(result.calls).not.toContain('nginx');
  server.expectUntouched();
});

test.each([
  ['exit 1', []],
  [agent('provisioning'), ['bin']],
])('unpacks an archive only if its agent runs (%#)', async (code, installed) => {
  const server = await newServer();
  const tree = testFolder();
  mkdirSync(join(tree, 'bin'));
  writeFileSync(join(tree, 'bin/slipway-agent'), `#!/bin/sh\n${code}\n`, { mode: 0o755 });
  const archive = execFileSync('tar', ['-cz', '-C', tree, 'bin']);
  const release = releaseFolder({ 'slipway-agent-1.2.3-linux-amd64.tar.gz': archive });
  const result = await server.pipe(await server.render('--release', release, '--platform', 'tar-amd64'));
  expect(result.failed).toBe(installed.length === 0);
  expect(readdirSync(server.at('local'))).toEqual(installed);
});

test('a second run replaces the settings of a node that still waits', async () => {
  const server = await newServer();
  await server.pipe(await server.script());
  expect(await server.pipe(await server.script('--name', 'web-2'))).toMatchObject({ failed: false });
  expect(readFileSync(server.at('etc/agent.yaml'), 'utf8')).toContain('identity: web-2');
});

test.each([
  ['elsewhere:7410', false, true],
  ['my-127.0.0.1:7410', false, true],
  ['127.0.0.1:7410', true, true],
  ['127.0.0.1:7410', false, false],
])(
  'on the host of the site at %s, with a shared token: %s, fails: %s',
  async (discovery, hasToken, failed) => {
    const server = await newServer();
    mkdirSync(server.at('etc'));
    writeFileSync(server.at('etc/provisioner.yaml'), '');
    writeFileSync(server.at('etc/agent.yaml'), `discovery: ${discovery}\n`);
    if (hasToken) writeFileSync(server.at('etc/provisioning.jwt'), 'shared');
    for (const run of ['first', 'second'])
      expect(await server.pipe(await server.script()), run).toMatchObject({ failed });
    expect(readFileSync(server.at('etc/agent.yaml'), 'utf8')).toContain(discovery);
  },
);

test('the command refuses what cannot work, and prints no script', async () => {
  const { userData, release, at } = await newServer();
  const refusal = async (...flags: string[]) => {
    const { code, out, err } = await userData(...flags);
    expect({ isFailure: code !== 0, out }).toEqual({ isFailure: true, out: '' });
    return err;
  };
  expect(await refusal('--release', at('none'))).toContain('SHA256SUMS does not exist');
  expect(await refusal('--release', join(release, 'SHA256SUMS'))).toContain('needs a folder');
  expect(await refusal('--release', release, '--platform', 'tar-amd64')).toContain(
    'deb-amd64, deb-arm64, rpm-arm64',
  );
  expect(await refusal('--release', release, '--format', 'cloud-config')).toContain('--package-url');
  expect(await refusal('--wait', '--format', 'cloud-config')).toContain('--package-url');
  expect(await refusal('--platform', 'rpm-amd64')).toContain('needs --release');
  expect(await refusal('--name', 'a b')).toContain('host name');
  expect(await refusal('--name', 'a', '--uses', '2')).toContain('--uses');
  const inTerminal = await slipway(['user-data', '--site', at('site'), '--release', release], {
    columns: 80,
  });
  expect(inTerminal).toMatchObject({ code: 2, out: '', err: expect.stringContaining('ssh HOST sudo sh') });
  writeFileSync(join(release, 'slipway-agent_1.2.3_amd64.deb'), 'cut');
  expect(await refusal('--release', release)).toContain('does not match its checksum');
});
