// Tests what the script of `slipway user-data` does to a machine's packages, with the real apt-get and dnf.

import { describe, expect, test } from 'vitest';
import { writeChecksums } from '../../packaging/agent/checksums.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { agentPackage, canRunServer, runningServer } from '../support/running-server.ts';
import { testPackage } from '../support/test-packages.ts';
import { smallPackage } from './agent-build.ts';

const webd = (version: string) => ({ name: 'webd', version });
const tool = { name: 'tool', version: '1' };
const agent = { 'slipway-agent': '1.2.3' };
const extended = { tags: 'extended' };
const locks = {
  deb: ['/var/lib/dpkg/lock-frontend', '/var/lib/apt/lists/lock', '/var/cache/apt/archives/lock'],
  rpm: ['/var/lib/rpm/.rpm.lock'],
};

describe.each(['deb', 'rpm'] as const)('with %s packages', (format) => {
  const it = test.skipIf(!canRunServer(format));

  it('an installed package keeps its version, even if a new one needs it to change', async () => {
    const server = await runningServer(format);
    server.install(webd('1'));
    const plugin = { name: 'webd-2fa', version: '1', needs: ['webd', '2'] } as const;
    server.offer(webd('2'), tool, plugin, { name: 'rival', version: '1', replaces: 'webd' });
    for (const name of ['webd-2fa', 'rival'])
      expect(await server.join(['--install', name])).toMatchObject({
        code: 1,
        retries: 0,
        output: expect.stringContaining('upgrade or remove these installed packages: webd'),
      });
    expect(await server.join(['--install', 'webd', '--install', 'tool'])).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '1', tool: '1' });
  });

  it('a version in --install is a request to change the package', extended, async () => {
    const server = await runningServer(format);
    server.install(webd('1'));
    server.offer(webd('2'));
    const named = (version: string) => ['--install', `webd=${version}`];
    expect(await server.join(named('3'))).toMatchObject({ code: 1, retries: 0 });
    expect(await server.join(named('2'))).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '2' });
  });

  it('a first boot keeps a named package, but upgrades a dependency', extended, async () => {
    const server = await runningServer(format);
    for (const each of [webd('1'), tool]) server.install(each);
    server.offer(
      webd('2'),
      { ...tool, version: '2' },
      { name: 'plugin', version: '1', needs: ['webd', '2'] },
    );
    expect(await server.boot(['--install', 'tool', '--install', 'plugin'])).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '2', tool: '1', plugin: '1' });
  });

  it('a name can be one that a package provides, unless another package has it', extended, async () => {
    const server = await runningServer(format);
    server.offer({ ...webd('1'), provides: 'httpd, tool' }, tool);
    expect(await server.join(['--install', 'httpd'])).toMatchObject({ code: 0 });
    server.offer({ ...webd('2'), provides: 'httpd, tool' }, tool);
    expect(await server.join(['--install', 'httpd'])).toMatchObject({ code: 0 });
    expect(await server.join(['--install', 'tool'])).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '1', tool: '1' });
  });

  it('a provider does not stand in for a package whose source is late', extended, async () => {
    const server = await runningServer(format);
    server.install({ ...webd('1'), provides: 'tool' });
    server.offer(tool);
    if (format === 'rpm') server.sh('echo skip_if_unavailable=True >>/etc/yum.repos.d/mirror.repo');
    Object.assign(server.fault, { status: 503, paths: /mirror/ });
    const onRetry = () => Object.assign(server.fault, { status: 200 });
    expect(await server.boot(['--install', 'tool'], { onRetry })).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '1', tool: '1' });
  });

  it.each([
    ['1.0.0', '1.2.3'],
    ['1.10.0', '1.10.0'],
  ])('an agent of version %s becomes %s', extended, async (before, after) => {
    const server = await runningServer(format);
    server.install(agentPackage(before));
    expect(await server.join()).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ 'slipway-agent': after });
  });

  it('a configured node gets its agent back, and further packages, without a restart', async () => {
    const server = await runningServer(format);
    server.offer(tool);
    expect(await server.join()).toMatchObject({ code: 0 });
    const token = server.sh('cat /etc/slipway/provisioning.jwt');
    server.sh(`${format === 'deb' ? 'dpkg -r' : 'rpm -e'} slipway-agent; rm /run/systemctl.log`);
    expect(await server.join(['--install', 'tool'])).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, tool: '1' });
    expect(server.sh('cat /run/systemctl.log')).toMatch(/^enable .*\nstart .*$/);
    expect(server.sh('cat /etc/slipway/provisioning.jwt')).toBe(token);
  });

  describe.each(['join', 'boot'] as const)('%s', (how) => {
    it.each(locks[format])('waits for %s', extended, async (lock) => {
      const server = await runningServer(format);
      server.offer(tool);
      const { code, retries, output } = await server[how](['--install', 'tool'], {
        onRetry: await server.holdLock(lock),
      });
      expect({ code, hasWaited: retries > 0 }, output).toEqual({ code: 0, hasWaited: true });
      expect(server.installed()).toEqual({ ...agent, tool: '1' });
    });

    const faults: [string, number, RegExp][] = [
      ['the network', 0, /mirror/],
      ["a busy mirror's lists", 503, /mirror/],
      ["a busy mirror's package", 503, /tool/],
      ['a missing package', 404, /tool/],
    ];
    if (how === 'boot') faults.push(['a mirror that is not ready', 404, /mirror/]);
    it.each(faults)('waits for %s', extended, async (_name, status, paths) => {
      const server = await runningServer(format);
      server.offer(tool);
      Object.assign(server.fault, { status, paths });
      const onRetry = () => Object.assign(server.fault, { status: 200 });
      const { code, retries, output } = await server[how](['--install', 'tool'], { onRetry });
      expect({ code, hasWaited: retries > 0 }, output).toEqual({ code: 0, hasWaited: true });
      expect(server.installed()).toEqual({ ...agent, tool: '1' });
    });

    it.each([
      ['tol', /(locate package|argument:) tol/],
      ['broken', /no licence key/],
      ['needy', /absent/],
    ])('fails at once with the cause for %s', extended, async (name, cause) => {
      const server = await runningServer(format);
      const script = 'echo run >>/run/attempts; echo no licence key >&2; exit 1';
      server.offer(
        { name: 'broken', version: '1', script },
        { name: 'needy', version: '1', needs: ['absent', '1'] },
      );
      const { code, retries, output } = await server[how](['--install', name]);
      expect({ code, retries }, output).toEqual({ code: 1, retries: 0 });
      expect(output).toMatch(cause);
      expect(output).toMatch(new RegExp(`cannot install ${name}: .* try again\n$`));
      expect(server.sh('cat /run/attempts /run/systemctl.log || true')).toBe(name === 'broken' ? 'run' : '');
    });
  });

  it('a first boot with a compressed script has the usual result', extended, async () => {
    const server = await runningServer(format);
    server.offer(tool);
    const settings = server.file(`hooks: { check: ${'a'.repeat(6_000)} }`);
    const script = await server.bootScript('--install', 'tool', '--agent-config', settings);
    expect(script).not.toContain('apt-get');
    expect(await server.run(script, { command: 'PATH=/nonexistent /bin/sh' })).toMatchObject({ code: 0 });
    expect(server.installed()).toEqual({ ...agent, tool: '1' });
  });

  it('gives up on a lock after the stated time', extended, async () => {
    const server = await runningServer(format);
    await server.holdLock(locks[format][0] ?? '');
    expect(await server.boot(['--retry-for', '1s'])).toMatchObject({
      code: 1,
      output: expect.stringMatching(
        /lock.*cannot install the agent package: .*locked.*; gave up after 1s\n$/s,
      ),
    });
  });

  it(
    'a server whose source is gone gets the agent, and does not wait for other packages',
    extended,
    async () => {
      const server = await runningServer(format);
      Object.assign(server.fault, { status: 404, paths: /mirror/ });
      expect(await server.join(['--install', 'tool'])).toMatchObject({
        code: 1,
        retries: 0,
        output: expect.stringContaining('404'),
      });
      expect(await server.join()).toMatchObject({ code: 0 });
    },
  );
});

test.skipIf(!canRunServer('rpm'))(
  "dnf installs the agent's real .rpm without a repository",
  extended,
  async () => {
    const server = await runningServer('rpm');
    server.install({
      name: 'glibc',
      version: '1',
      provides: 'libc.so.6()(64bit) libc.so.6(GLIBC_2.28)(64bit)',
    });
    Object.assign(server.fault, { status: 404 });
    const release = testFolder();
    await smallPackage('rpm', '1.2.3', release);
    await writeChecksums(release);
    const { code, output } = await server.run(
      await server.script('--release', release, '--platform', 'rpm-amd64', '--no-wait'),
    );
    expect(code, output).toBe(0);
    expect(server.installed()).toMatchObject(agent);
  },
);

describe.skipIf(!canRunServer('deb'))('with dpkg', () => {
  test('a first boot waits for a lock, the network and a mirror in turn', async () => {
    const server = await runningServer('deb');
    server.offer(tool);
    const answer = (status: number) => () => Object.assign(server.fault, { status, paths: /mirror/ });
    answer(0)();
    const repairs = [await server.holdLock('/var/lib/dpkg/lock-frontend'), answer(404), answer(200)];
    const result = await server.boot(['--install', 'tool'], { onRetry: () => repairs.shift()?.() });
    expect(result).toMatchObject({ code: 0, retries: 3 });
    expect(server.installed()).toEqual({ ...agent, tool: '1' });
  });

  test("another package's script runs only for --install, and with a warning", extended, async () => {
    const server = await runningServer('deb');
    server.sh(
      `dpkg --unpack ${testPackage('deb', { ...webd('2'), script: 'touch /run/restarted' }, testFolder())}`,
    );
    expect(await server.join()).toMatchObject({ code: 0 });
    expect(server.sh('ls /run')).not.toContain('restarted');
    server.offer(tool);
    expect(await server.join(['--install', 'tool'])).toMatchObject({
      code: 0,
      output: expect.stringContaining('unconfigured packages: webd\n'),
    });
  });

  test('a package that dpkg was unpacking is installed again', extended, async () => {
    const server = await runningServer('deb');
    server.install(webd('1'));
    server.sh(
      `sed -i '/^Package: webd/,/^$/s/^Status:.*/Status: install reinstreq half-installed/' /var/lib/dpkg/status`,
    );
    server.offer(webd('2'));
    const { code, output } = await server.join();
    expect(code, output).toBe(0);
    expect(server.installed()).toEqual({ ...agent, webd: '2' });
  });

  test.each(['tool:amd64', 'tool:native', 'tool:any', 'tool:amd64=1'])(
    '%s names a package',
    extended,
    async (name) => {
      const server = await runningServer('deb');
      server.offer(tool);
      expect(await server.join(['--install', name])).toMatchObject({ code: 0 });
      expect(server.installed()).toEqual({ ...agent, tool: '1' });
    },
  );

  test('a package that came as a dependency is kept by autoremove', extended, async () => {
    const server = await runningServer('deb');
    server.install(tool);
    server.sh('apt-mark auto tool');
    expect(await server.join(['--install', 'tool'])).toMatchObject({ code: 0 });
    expect(server.sh('apt-mark showauto')).toBe('');
  });

  test('unmet dependencies are fatal, also while a source is down', extended, async () => {
    const server = await runningServer('deb');
    server.sh(
      `dpkg -i --force-depends ${testPackage('deb', { ...tool, needs: ['absent', '1'] }, testFolder())}`,
    );
    Object.assign(server.fault, { status: 503 });
    expect(await server.join()).toMatchObject({
      code: 1,
      retries: 0,
      output: expect.stringContaining('fix-broken'),
    });
  });

  test('a masked agent is not installed', extended, async () => {
    const server = await runningServer('deb');
    server.sh('mkdir -p /etc/systemd/system; ln -s /dev/null /etc/systemd/system/slipway-agent.service');
    expect(await server.join()).toMatchObject({
      code: 1,
      output: expect.stringContaining('systemctl unmask'),
    });
    expect(server.installed()).toEqual({});
  });

  test('an unrelated package that cannot be configured is only a warning', async () => {
    const server = await runningServer('deb');
    expect(() => server.install({ name: 'oldmodule', version: '1', script: 'exit 1' })).toThrow();
    server.offer(tool);
    expect(await server.join(['--install', 'tool'])).toMatchObject({
      code: 0,
      retries: 0,
      output: expect.stringMatching(/warning: .*oldmodule/s),
    });
    expect(server.installed()).toEqual({ ...agent, tool: '1' });
  });

  test('an interrupted installation is finished, in its own version', async () => {
    const server = await runningServer('deb');
    const killDpkgOnce = '[ -e /run/killed ] || { touch /run/killed; kill -KILL $PPID; }';
    expect(() => server.install({ ...webd('1'), script: killDpkgOnce })).toThrow();
    server.offer(webd('2'));
    expect(await server.boot(['--install', 'webd'])).toMatchObject({ code: 0, retries: 0 });
    expect(server.installed()).toEqual({ ...agent, webd: '1' });
  });

  test('a name that apt-get takes for a pattern is a failure', extended, async () => {
    const server = await runningServer('deb');
    server.offer(tool);
    expect(await server.join(['--install', 'to.l'])).toMatchObject({
      code: 1,
      output: expect.stringContaining('to.l is not installed'),
    });
  });
});
