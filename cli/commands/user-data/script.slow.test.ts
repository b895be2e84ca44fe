import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { listenAnywhere } from '../../../test/support/e2e/listen.ts';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { newMachine, pathOf } from '../../../test/support/user-data-machine.ts';
import { scriptGuard } from '../../script-guard.ts';

const sha256 = (content: Buffer) => createHash('sha256').update(content).digest('hex');
const started = /systemctl restart --no-block slipway-agent.service\n$/;

const announcement =
  'slipway: if this node needs approval, run: slipway identity approve web-1 SHA256:a+/b\n';
/** The node key is announced in the background, so it may be on the console already. */
const noError = expect.toBeOneOf(['', announcement]);

/** Returns shell code that prints an agent's status. */
function printStatus(over: object): string {
  const status = { running: true, identity: 'web-1', nodeKey: 'SHA256:a+/b', ...over };
  return `echo '${JSON.stringify(status, null, 2)}'`;
}

async function listen(listener: RequestListener): Promise<string> {
  return `127.0.0.1:${await listenAnywhere(createServer(listener), '127.0.0.1')}`;
}

function tarball(agent: string): Buffer {
  const tree = testFolder();
  mkdirSync(join(tree, 'bin'));
  writeFileSync(join(tree, 'bin/slipway-agent'), `#!/bin/sh\n${agent}\n`, { mode: 0o755 });
  return execFileSync('tar', ['-cz', '-C', tree, 'bin']);
}

function release(version: string): Record<string, Buffer> {
  const deb = (text: string) => Buffer.from(`!<arch>\n${text}`);
  const rpm = (text: string) => Buffer.from(`\xed\xab\xee\xdb${text}`, 'latin1');
  return {
    [`slipway-agent-${version}-1.aarch64.rpm`]: rpm('arm'),
    [`slipway-agent-${version}-1.x86_64.rpm`]: rpm('x64'),
    [`slipway-agent-${version}-linux-amd64.tar.gz`]: tarball(printStatus({ version: 'x64' })),
    [`slipway-agent-${version}-linux-arm64.tar.gz`]: tarball(printStatus({ version: 'arm' })),
    [`slipway-agent_${version}_amd64.deb`]: deb('x64'),
    [`slipway-agent_${version}_arm64.deb`]: deb('arm'),
  };
}

type Fault = (response: ServerResponse, body: Buffer) => void;

/** Serves the files and their SHA256SUMS below /files/. Each request for a package takes the next fault. */
async function serve(files: Record<string, Buffer>, faults: Fault[] = []) {
  const sums = Object.entries(files).map(([name, content]) => `${sha256(content)}  ${name}\n`);
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    const name = url.replace(/^\/files\/|\?.*/g, '');
    if (name === 'SHA256SUMS') return void response.end(sums.join(''));
    requests.push(url.replace('/files/', ''));
    const body = files[name];
    if (body === undefined) return void response.writeHead(404).end();
    (faults.shift() ?? (() => response.end(body)))(response, body);
  });
  const base = `http://127.0.0.1:${await listenAnywhere(server, '127.0.0.1')}/files`;
  return { requests, base, flags: ['--package-url', `${base}/SHA256SUMS`] };
}

describe('the choice of a package', () => {
  test.each([
    ['x86_64', 'apt-get', 'slipway-agent_1.2.3_amd64.deb', /apt-get .* install \S+\.deb\n/],
    ['aarch64', 'apt-get dnf', 'slipway-agent_1.2.3_arm64.deb', /apt-get .* install \S+\.deb\n/],
    ['x86_64', 'dnf', 'slipway-agent-1.2.3-1.x86_64.rpm', /dnf install -y \S+\.rpm /],
    ['aarch64', 'dnf apt-get', 'slipway-agent-1.2.3-1.aarch64.rpm', /dnf install -y \S+\.rpm /],
    ['x86_64', 'pacman', 'slipway-agent-1.2.3-linux-amd64.tar.gz', /^uname -m\nsystemctl/],
    ['aarch64', 'zypper apt-get', 'slipway-agent-1.2.3-linux-arm64.tar.gz', /^uname -m\nsystemctl/],
  ])('on %s with %s is %s', async (architecture, managers, file, call) => {
    const [machine, { base, requests }] = [await newMachine(), await serve(release('1.2.3'))];
    machine.program('uname', `echo ${architecture}`);
    const [native] = managers.split(' ');
    for (const manager of managers.split(' ')) machine.program(manager);
    if (native === 'apt-get' || native === 'dnf') machine.packageManager(native);
    const result = await machine.boot(['--package-url', `${base}/SHA256SUMS?sig=1`], '/bin/bash');
    expect(result).toMatchObject({ failed: false, console: noError, calls: expect.stringMatching(started) });
    expect(result.calls).toMatch(call);
    expect(requests).toEqual([`${file}?sig=1`]);
    expect(existsSync(machine.at('local/bin/slipway-agent'))).toBe(file.endsWith('.tar.gz'));
  });

  test.each([
    ['riscv64', 'SHA256SUMS', /no agent package fits .* needs tar for riscv64.*rpm for aarch64/],
    [
      'aarch64',
      'slipway-agent-1.2.3-linux-amd64.tar.gz',
      /needs tar for aarch64; the user data has: tar for x86_64\n/,
    ],
    ['x86_64', 'renamed', /is a \.rpm, and this machine needs a \.tar\.gz/],
  ])('fails on %s with the URL of %s', async (architecture, file, message) => {
    const machine = await newMachine();
    const { base } = await serve({ ...release('1.2.3'), renamed: Buffer.from('edabeedb', 'hex') });
    machine.program('uname', `echo ${architecture}`);
    const result = await machine.boot(['--package-url', `${base}/${file}`]);
    expect(result).toMatchObject({ failed: true, console: expect.stringMatching(message) });
    expect(existsSync(machine.at('etc'))).toBe(false);
  });

  test("takes the command's own version if the file lists several", async () => {
    const machine = await newMachine();
    const { flags, requests } = await serve({
      ...release('0.0.1'),
      ...release(productVersion()),
      ...release('99.0.0'),
    });
    await machine.boot(flags);
    expect(requests).toEqual([`slipway-agent-${productVersion()}-linux-amd64.tar.gz`]);
  });

  test('rejects a checksum file that it cannot use', async () => {
    const { userData, at } = await newMachine();
    const { flags } = await serve({ ...release('0.0.1'), ...release('0.0.2') });
    const refusal = (code: number, text: string) => ({ code, out: '', err: expect.stringContaining(text) });
    expect(await userData(...flags)).toEqual(refusal(1, 'lists the versions 0.0.1, 0.0.2'));
    expect(await userData(...flags, '--package-sha256', '0'.repeat(64))).toEqual(refusal(2, 'one package'));
    writeFileSync(at('sums'), '<html>');
    expect(await userData(...flags, '--package-file', at('sums'))).toEqual(refusal(1, 'no agent package'));
    writeFileSync(at('sums'), Buffer.alloc(2 ** 20 + 1));
    expect(await userData(...flags, '--package-file', at('sums'))).toEqual(refusal(1, 'larger than 1 MiB'));
  });

  test.for(['tar', 'busybox'])(
    '%s unpacks an archive, and keeps the modes of directories',
    async (tar, { skip }) => {
      skip(spawnSync(tar, ['--help']).error !== undefined);
      const machine = await newMachine();
      machine.program('tar', `exec ${pathOf(tar)} ${tar === 'tar' ? '' : 'tar'} "$@"`);
      mkdirSync(machine.at('local/bin'), { mode: 0o711 });
      expect(await machine.boot((await serve(release('1.2.3'))).flags)).toMatchObject({ failed: false });
      expect(readdirSync(machine.at('local'), { recursive: true })).toEqual(['bin', 'bin/slipway-agent']);
      expect(statSync(machine.at('local/bin')).mode & 0o777).toBe(0o711);
    },
  );

  test('reports an agent that does not run on the machine', async () => {
    const { flags } = await serve({
      'slipway-agent-1-linux-amd64.tar.gz': tarball('echo no GLIBC_2.28; exit 1'),
    });
    expect(await (await newMachine()).boot(flags)).toMatchObject({
      failed: true,
      console: expect.stringMatching(/^no GLIBC_2.28\nslipway: the agent does not run/),
    });
  });
});

describe.each(['curl', 'wget'])('a download with %s', (client) => {
  async function machineWithClient() {
    const machine = await newMachine();
    machine.remove('curl');
    machine.link(client);
    return machine;
  }
  const status =
    (code: number): Fault =>
    (response) =>
      response.writeHead(code).end();

  test('outlasts resets, error statuses and truncation', async () => {
    const faults: Fault[] = [
      (response) => response.socket?.resetAndDestroy(),
      ...[404, 408, 429, 500, 502, 503, 503, 503].map(status),
      (response, body) => {
        response.writeHead(200, { 'content-length': body.length });
        response.write(body.subarray(0, 20), () => response.socket?.end());
      },
      ...[1, 2, 3, 4, 5, 6, 7].map(
        (length): Fault =>
          (response, body) =>
            response.end(body.subarray(0, length)),
      ),
    ];
    const { flags } = await serve(release('1.2.3'), faults);
    const result = await (await machineWithClient()).boot(flags);
    expect(result).toMatchObject({ failed: false, console: noError, calls: expect.stringMatching(started) });
    expect(result.calls).toContain('sleep 1\nsleep 2\nsleep 4\nsleep 8\nsleep 15\nsleep 15\n');
    expect(faults).toEqual([]);
  });

  const file = 'slipway-agent-1-linux-amd64.tar.gz';
  const archive = () => tarball(printStatus({}));
  const flagsFor = (url: string, body: Buffer) => ['--package-url', url, '--package-sha256', sha256(body)];

  test('resumes a transfer beyond the retry period while it makes progress', async () => {
    const body = archive();
    const offsets: number[] = [];
    const address = await listen(({ headers }, response) => {
      const from = Number(/\d+/.exec(headers.range ?? '0'));
      offsets.push(from);
      if (from > 0) response.setHeader('content-range', `bytes ${from}-${body.length - 1}/${body.length}`);
      response.writeHead(from > 0 ? 206 : 200, { 'content-length': body.length - from });
      if (from > 0) return void response.end(body.subarray(from));
      response.write(body.subarray(0, 20));
      setTimeout(() => response.socket?.end(), 5_000);
    });
    const machine = await machineWithClient();
    const { failed } = await machine.boot([...flagsFor(`http://${address}/a`, body), '--retry-for', '4s']);
    expect({ failed, offsets }).toEqual({ failed: false, offsets: [0, 20] });
    expect(readdirSync(machine.at('tmp'))).toEqual([]);
  });

  test.each(['boot', 'bootCloudConfig'] as const)(
    "uses the agent's proxy, and hides its password: %s",
    async (boot) => {
      const body = archive();
      const password = `SECRET '"$(id):@/#é`;
      const expected = `Basic ${Buffer.from(`user:${password}`).toString('base64')}`;
      const server = createServer(({ headers }, response) =>
        response.writeHead(headers['proxy-authorization'] === expected ? 200 : 407).end(body),
      );
      server.on('connect', (_request, socket) => socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'));
      const proxy = `127.0.0.1:${await listenAnywhere(server, '127.0.0.1')}`;
      const origin = await listen((_request, response) => response.writeHead(404).end());
      const machine = await machineWithClient();
      machine.program(client, `exec ${pathOf(client)} "$@"`);
      const run = async (scheme: string, secret: string) => {
        writeFileSync(machine.at('a.yaml'), `proxy: http://user:${encodeURIComponent(secret)}@${proxy}/`);
        writeFileSync(machine.at('console'), '');
        const result = await machine[boot]([
          ...flagsFor(`${scheme}://${origin}/a`, body),
          '--agent-config',
          machine.at('a.yaml'),
        ]);
        expect(JSON.stringify(result)).not.toContain('SECRET');
        return result;
      };
      const refused = new RegExp(`through the proxy ${proxy}.*the proxy refused.*permanent`);
      expect((await run('http', 'SECRET')).console).toMatch(refused);
      expect((await run('https', password)).console).toMatch(refused);
      expect(await run('http', password)).toMatchObject({ failed: false });
    },
  );

  test.each([
    ['unchanged', (body: Buffer) => body],
    ['compressed again', (body: Buffer) => gzipSync(body)],
  ])('accepts an archive with Content-Encoding: gzip that is %s', async (_name, encode) => {
    const body = archive();
    const sums = gzipSync(`${sha256(body)}  ${file}\n`);
    const address = await listen(({ url }, response) =>
      response
        .writeHead(200, { 'content-encoding': 'gzip' })
        .end(url === '/SHA256SUMS' ? sums : encode(body)),
    );
    const machine = await machineWithClient();
    for (const name of ['SHA256SUMS', file])
      expect(await machine.boot(['--package-url', `http://${address}/${name}`])).toMatchObject({
        failed: false,
      });
  });

  test('starts again in the same attempt if the server cannot resume', async () => {
    const breakOff: Fault = (response, body) =>
      response.write(body.subarray(0, 20), () => response.socket?.end());
    const { flags } = await serve({ [file]: archive() }, [breakOff]);
    const { failed, calls } = await (await machineWithClient()).boot(flags);
    expect({ failed, waits: calls.match(/sleep/g)?.length }).toEqual({ failed: false, waits: 1 });
  });

  test('finds a package in the directory that the list names', async () => {
    const { flags, requests } = await serve({ [`amd64/${file}`]: archive() });
    expect(await (await machineWithClient()).boot(flags)).toMatchObject({ failed: false });
    expect(requests).toEqual([file, `amd64/${file}`]);
  });

  test('names a full disk, and leaves no file (needs the right to mount)', async ({ skip }) => {
    const { flags } = await serve({ [file]: Buffer.alloc(1 << 20) });
    const machine = await machineWithClient();
    skip(spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'tmpfs', machine.at('tmp')]).status !== 0);
    onTestFinished(() => void execFileSync('umount', [machine.at('tmp')]));
    expect((await machine.boot(flags)).console).toMatch(
      /cannot write to .*No space left on device.*permanent/,
    );
    expect(readdirSync(machine.at('tmp'))).toEqual([]);
  });

  test('gives up after the stated time, and writes the cause to the console', async () => {
    const { flags } = await serve(release('1.2.3'), Array(1000).fill(status(503)));
    expect(await (await machineWithClient()).boot([...flags, '--retry-for', '1s'])).toMatchObject({
      failed: true,
      console: expect.stringMatching(/503.*\nslipway: cannot download the agent.*gave up after 1s\n$/s),
    });
  });

  test('gives up early on a permanent error, and needs no console', async () => {
    const { flags, requests } = await serve(release('1.2.3'), Array(1000).fill(status(403)));
    const machine = await machineWithClient();
    rmSync(machine.at('console'));
    const { failed, stderr } = await machine.boot(
      flags.map((flag) => flag.replace(/^http.*/, '$&?sig=SECRET')),
    );
    expect(stderr).not.toContain('SECRET');
    expect({ failed, attempts: requests.length }).toEqual({ failed: true, attempts: 6 });
    expect(stderr).toMatch(/403.*\nslipway: cannot download the agent.*permanent\n$/);
    expect(existsSync(machine.at('console'))).toBe(false);
  });
});

describe('--install', () => {
  /** Shell code that fails with the message until the script has slept ten times. */
  const failAtFirst = (message: string) =>
    `[ "$(grep -c ^sleep "$HOME/calls")" -ge 10 ] || { echo '${message}'; exit 100; }`;

  test.each([
    ['dnf', failAtFirst('Error: metadata already locked by 7')],
    ['apt-get', failAtFirst('E: Could not get lock /var/lib/dpkg/lock-frontend')],
    [
      'apt-get',
      `case $* in *update) echo 'W: Failed to fetch: Temporary failure resolving'; exit ;; esac
      ${failAtFirst('E: Unable to locate package nginx')}`,
    ],
  ] as const)('outlasts a passing error of %s (%#)', async (manager, code) => {
    const machine = await newMachine();
    machine.packageManager(manager, code);
    const result = await machine.boot(['--install', 'nginx']);
    expect(result).toMatchObject({ failed: false, calls: expect.stringMatching(started) });
  });

  /** Shell code that prints the notice of dnf 5 about its lock. */
  const lockNotice = String.raw`printf 'Waiting for a lock on the system repository.\n7\tdnf upgrade\nUse the "--skip-file-locks" option.\n' >&2`;

  test.each(['--assumeno', '-y'])('gives up if dnf 5 waits for its lock in "install %s"', async (flag) => {
    const machine = await newMachine();
    machine.packageManager('dnf', `[ "$2" != ${flag} ] || { ${lockNotice}; exec ${pathOf('sleep')} 600; }`);
    expect(await machine.boot(['--install', 'nginx', '--retry-for', '1s'])).toMatchObject({
      failed: true,
      console: expect.stringMatching(/dnf upgrade.*has locked the package manager; gave up after 1s\n$/s),
    });
  });

  test('never ends a dnf 5 that has got its lock', async () => {
    const machine = await newMachine();
    // The process prints both at once, so that it is never seen waiting.
    const output = `printf '%s\\nUpdating and loading repositories:\\n' "$({ ${lockNotice}; } 2>&1)"`;
    machine.packageManager('dnf', `[ "$2" != -y ] || { ${output}; ${pathOf('sleep')} 2.5; }`);
    const { failed, calls } = await machine.boot(['--install', 'nginx', '--retry-for', '1s']);
    expect({ failed, installations: calls.match(/dnf install -y/g)?.length }).toEqual({
      failed: false,
      installations: 1,
    });
  });

  test('fails at once without a package manager', async () => {
    expect(await (await newMachine()).boot(['--install', 'nginx'])).toMatchObject({
      failed: true,
      calls: '',
      console: expect.stringMatching(/^slipway: cannot install nginx: .* neither apt-get nor dnf/),
    });
  });
});

test("SSH keys are added once, after the cloud's, even if a later step fails", async () => {
  const machine = await newMachine();
  const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} it's $(id) \`id\` \\n %s`;
  writeFileSync(machine.at('key.pub'), key);
  const flags = ['--ssh-authorized-key', machine.at('key.pub'), '--install', 'nginx'];
  const file = machine.at('.ssh/authorized_keys');
  expect(await machine.boot(flags)).toMatchObject({ failed: true });
  expect(statSync(file).mode & 0o777).toBe(0o600);
  writeFileSync(file, 'ssh-rsa cloud');
  await machine.boot(flags);
  await machine.boot(flags);
  expect(readFileSync(file, 'utf8')).toBe(`ssh-rsa cloud\n${key}\n`);
});

test.each(['cloud-config', 'shell'])('%s is compressed only if it would exceed 16 KiB', async (format) => {
  const machine = await newMachine();
  machine.packageManager('apt-get');
  const { flags } = await serve(release('1.2.3'));
  const withHook = async (length: number) => {
    writeFileSync(machine.at('a.yaml'), `hooks: { check: ${'a'.repeat(length)} }`);
    return await machine.userData(
      ...flags,
      '--install',
      'nginx',
      '--format',
      format,
      '--agent-config',
      machine.at('a.yaml'),
    );
  };
  expect((await machine.userData('--install', 'nginx', '--format', format)).out).toContain('apt-get');
  const { out, err } = await withHook(6_000);
  expect({ isSmall: out.length <= 16 * 1024, isReadable: out.includes('apt-get') }).toEqual({
    isSmall: true,
    isReadable: false,
  });
  expect(err).not.toContain('16 KiB');
  expect((await withHook(12_000)).err).toContain('exceeds 16 KiB');
});

test.each(['/bin/sh', '/bin/bash'])('%s runs nothing of a script that is cut', async (shell) => {
  const machine = await newMachine();
  const script = await machine.render('--format', 'shell');
  for (const cut of [40, scriptGuard.length, 2_000, script.indexOf('\nenable_agent\n'), -2])
    expect(await machine.pipe(script.slice(0, cut), shell), `at ${cut}`).toMatchObject({
      failed: true,
      calls: '',
    });
  expect(existsSync(machine.at('etc'))).toBe(false);
});

test('a pipe gets a script that fails if the command does, but a file and cloud-config get nothing', async () => {
  const { at } = await newMachine();
  const main = join(import.meta.dirname, '../../main.ts');
  const run = (rest: string) =>
    spawnSync('sh', ['-c', `"$0" "$1" user-data --site site ${rest}`, process.execPath, main], {
      cwd: at('.'),
      env: { HOME: at('.'), PATH: process.env.PATH },
      encoding: 'utf8',
    });
  for (const flags of ['--release missing', '--relase missing', '--wait --uses 0'])
    expect(run(`${flags} | sh`).status, flags).toBe(1);
  expect(run('--release missing >file; cat file').stdout).toBe('');
  expect(run('--uses 0 | cat').stdout).toBe('');
  expect(run('--wait --no-wait | cat').stdout).toMatch(/^#cloud-config\n/);
  expect(run('--format shell | cat').stdout.split(scriptGuard)).toEqual([
    '',
    expect.stringMatching(/\n}\n$/),
  ]);
}, 120_000);

test('a file that cannot be written is reported on the console', async () => {
  const machine = await newMachine();
  writeFileSync(machine.at('etc'), '');
  expect(await machine.boot([])).toMatchObject({
    failed: true,
    calls: '',
    console: expect.stringMatching(/File exists\nslipway: cannot write \S+provisioning.jwt\n$/),
  });
});

test.each(['/bin/sh', '/bin/bash'])(
  '%s ends before the agent starts, and then announces its key',
  async (shell) => {
    const machine = await newMachine();
    const ofImage = printStatus({ running: false, nodeKey: 'SHA256:image' });
    machine.program(
      'slipway-agent',
      `if [ -e "$HOME/started" ]; then ${printStatus({})}; else ${ofImage}; fi`,
    );
    expect(await machine.boot([], shell)).toMatchObject({ failed: false, console: '' });
    const poll = (name: string) =>
      expect.poll(() => readFileSync(machine.at(name), 'utf8'), { timeout: 30_000 });
    await poll('calls').toContain('sleep');
    writeFileSync(machine.at('started'), '');
    await poll('console').toBe(announcement);
  },
);
