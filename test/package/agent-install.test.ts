// Installs, upgrades and removes the agent packages with real package managers in temporary roots.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { basename, dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.js';
import { sha256, writeChecksums } from '../../packaging/agent/checksums.js';
import { readOrEmpty } from '../../shared/files/text-file.js';
import { listenAnywhere } from '../support/e2e/listen.js';
import { testFolder } from '../support/fakes/fake-terminal.js';
import { newMachine, pathOf } from '../support/user-data-machine.js';
import { lacks, rpmRoot, smallPackage } from './agent-build.js';

const isRoot = process.geteuid?.() === 0;
const home = 'usr/lib/slipway-agent';
const units = readdirSync(join(projectRoot(), 'deploy/systemd')).filter((name) =>
  name.startsWith('slipway-agent'),
);

function write(path: string, text = ''): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): string {
  const { status, stderr } = spawnSync(program, args, { encoding: 'utf8', env: { ...process.env, ...env } });
  expect(status, stderr).toBe(0);
  return stderr;
}

const installedVersion = (root: string) =>
  JSON.parse(readFileSync(join(root, home, 'package.json'), 'utf8')).version;

test.skipIf(!isRoot || lacks('rpmbuild'))(
  'rpm installs, upgrades and removes the package (needs root and rpm)',
  async () => {
    const root = rpmRoot();
    /** Returns the calls of systemctl. */
    const rpm = (action: string, target: string, env = {}) => {
      rmSync(join(root, 'calls'), { force: true });
      expect(run('rpm', ['--root', root, '--nodeps', action, target], env)).not.toMatch(/scriptlet|error/);
      return readOrEmpty(join(root, 'calls'))
        .replace(/--quiet | slipway-agent\.service/g, '')
        .trim()
        .split('\n');
    };
    expect(rpm('--install', await smallPackage('rpm', '1.2.3-rc-1'))).toEqual(['enable']);
    expect(readdirSync(join(root, 'usr/lib/systemd/system'))).toEqual(units);

    const downloaded = join(root, home, 'versions/2.0.0/node');
    for (const path of [downloaded, `${root}/etc/slipway/agent.yaml`, `${root}/run/systemd/system/running`])
      write(path);
    expect(rpm('--upgrade', await smallPackage('rpm', '1.2.3'))).toEqual([
      'daemon-reload',
      'is-enabled',
      'restart --no-block',
    ]);
    expect(
      rpm('--upgrade', await smallPackage('rpm', '1.2.4'), { SLIPWAY_UPGRADE_VERSION: '1.2.4' }),
    ).toEqual(['daemon-reload']);
    expect([installedVersion(root), existsSync(downloaded)]).toEqual(['1.2.4', true]);

    expect(rpm('--erase', 'slipway-agent')).toEqual(['disable', 'stop', 'daemon-reload']);
    const left = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((path) =>
      path.includes('slipway'),
    );
    expect(left.toSorted()).toEqual(['etc/slipway', 'etc/slipway/agent.yaml']);
  },
);

test.skipIf(!isRoot || lacks('dpkg-deb'))(
  'dpkg keeps downloaded versions until the removal (needs root)',
  async () => {
    const [root, bin] = [testFolder(), testFolder()];
    write(join(root, 'var/lib/dpkg/status'));
    for (const name of ['deb-systemd-helper', 'deb-systemd-invoke', 'systemctl'])
      symlinkSync('/bin/true', join(bin, name));
    const flags = [
      '--root',
      root,
      '--log',
      join(root, 'log'),
      '--force-depends',
      '--force-script-chrootless',
    ];
    const dpkg = (...args: string[]) =>
      run('dpkg', [...flags, ...args], { PATH: `${bin}:${process.env.PATH}:/usr/sbin:/sbin` });
    dpkg('--install', await smallPackage('deb', '1.2.3'));
    expect(readdirSync(join(root, 'usr/lib/systemd/system'))).toEqual(units);
    const downloaded = join(root, home, 'versions/2.0.0/node');
    write(downloaded);
    dpkg('--install', await smallPackage('deb', '1.2.4'));
    expect([installedVersion(root), existsSync(downloaded)]).toEqual(['1.2.4', true]);
    expect(dpkg('--remove', 'slipway-agent')).not.toContain('not empty');
    expect(existsSync(join(root, home))).toBe(false);
  },
);

/** Holds the lock, as a package manager would, until the script has started to wait for its third retry. */
async function holdLock(path: string, calls: string): Promise<void> {
  write(path);
  write(calls);
  const code = `import fcntl, sys, time
lock = open(sys.argv[1], "w"); fcntl.lockf(lock, fcntl.LOCK_EX); print(flush=True)
while "sleep 4" not in open(sys.argv[2]).read(): time.sleep(0.05)`;
  const holder = spawn('python3', ['-c', code, path, calls]);
  onTestFinished(() => void holder.kill());
  await once(holder.stdout, 'data');
}

describe.skipIf(lacks('apt-get', 'python3'))('user data with apt-get (needs apt-get and python3)', () => {
  /** apt-get has a private root, a repository with the package "workload", and a dpkg that only records its calls. */
  async function aptMachine() {
    const machine = await newMachine();
    const { at } = machine;
    for (const path of [
      'etc/apt/apt.conf.d',
      'var/lib/apt/lists/partial',
      'var/cache/apt/archives/partial',
      'var/log/apt',
    ])
      mkdirSync(at(`apt/${path}`), { recursive: true });
    write(at('apt/var/lib/dpkg/status'));
    write(at('apt/etc/apt/sources.list'), `deb [trusted=yes] file:${at('repo')} ./\n`);
    write(at('repo/workload.deb'), 'x');
    write(
      at('repo/Packages'),
      `Package: workload\nVersion: 1\nArchitecture: all\nFilename: ./workload.deb\nSize: 1\nSHA256: ${sha256(Buffer.from('x'))}\n`,
    );
    write(
      at('apt.conf'),
      `Dir "${at('apt')}"; Dir::State::status "${at('apt/var/lib/dpkg/status')}"; Dir::Bin::dpkg "${at('bin/dpkg')}"; APT::Sandbox::User "root";\n`,
    );
    machine.program('dpkg');
    machine.program('apt-get', `APT_CONFIG=$HOME/apt.conf exec ${pathOf('apt-get')} "$@"`);
    return machine;
  }

  test.each(['lib/apt/lists/lock', 'cache/apt/archives/lock'])('outlasts /var/%s', async (lock) => {
    const { at, boot } = await aptMachine();
    await holdLock(at(`apt/var/${lock}`), at('calls'));
    expect(await boot(['--install', 'workload'])).toMatchObject({
      failed: false,
      stderr: expect.stringContaining('Could not get lock'),
      calls: expect.stringMatching(/dpkg .*--unpack.*workload.*systemctl restart/s),
    });
  });

  test("gives up on dpkg's lock after the stated time", async () => {
    const { at, boot } = await aptMachine();
    await holdLock(at('apt/var/lib/dpkg/lock-frontend'), at('calls'));
    expect(await boot(['--install', 'workload', '--retry-for', '1s'])).toMatchObject({
      failed: true,
      console: expect.stringMatching(/Could not get lock.*cannot install workload; gave up after 1s/s),
    });
  });

  test('names an unknown package on the console', async () => {
    expect(await (await aptMachine()).boot(['--install', 'worklaod'])).toMatchObject({
      failed: true,
      console: expect.stringMatching(
        /Unable to locate package worklaod\nslipway: cannot install worklaod.*permanent/,
      ),
    });
  });
});

test.skipIf(!isRoot || lacks('dnf', 'rpmbuild', 'python3') || process.arch !== 'x64')(
  "user data installs the .rpm with dnf, despite rpm's lock and a missing repository (needs root and dnf)",
  { tags: 'extended' },
  async () => {
    const [{ at, boot, program }, root, release] = [await newMachine(), rpmRoot(), testFolder()];
    // This package stands in for a distribution's shell and glibc.
    write(
      at('base.spec'),
      `Name: base\nVersion: 1\nRelease: 1\nSummary: x\nLicense: x\nBuildArch: noarch
Provides: /bin/sh libc.so.6()(64bit) libc.so.6(GLIBC_2.28)(64bit)\n%description\n%files\n`,
    );
    run('rpmbuild', ['-bb', '--define', `_topdir ${at('build')}`, at('base.spec')]);
    run('rpm', ['--root', root, '--install', at('build/RPMS/noarch/base-1-1.noarch.rpm')]);
    write(
      join(root, 'etc/yum.repos.d/gone.repo'),
      `[gone]\nbaseurl=file://${at('gone')}\nskip_if_unavailable=0\n`,
    );
    // Debian's rpm keeps its database below HOME.
    const env = `HOME='${process.env.HOME}' PATH=/usr/bin:/bin`;
    program('dnf', `${env} exec dnf --installroot ${root} --releasever 1 "$@"`);

    await smallPackage('rpm', '1.2.3', release);
    await writeChecksums(release);
    const server = createServer(({ url = '' }, response) =>
      response.end(readFileSync(join(release, basename(url)))),
    );
    const url = `http://127.0.0.1:${await listenAnywhere(server, '127.0.0.1')}/SHA256SUMS`;
    await holdLock(
      root + execFileSync(pathOf('rpm'), ['--eval', '%_rpmlock_path'], { encoding: 'utf8' }).trim(),
      at('calls'),
    );
    const { failed, stderr } = await boot(['--package-url', url, '--retry-for', '2m']);
    expect(failed, stderr).toBe(false);
    expect(stderr).toContain('transaction lock');
    expect(installedVersion(root)).toBe('1.2.3');
  },
);
