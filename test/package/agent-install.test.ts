// Installs, upgrades and removes the agent packages with real package managers in temporary roots.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { readOrEmpty } from '../../shared/files/text-file.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { pathOf } from '../support/user-data-machine.ts';
import { lacks, rpmRoot, runPackage, smallNode, smallPackage } from './agent-build.ts';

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

/** Returns a function that runs dpkg in an empty root. */
function dpkgIn(root: string): (...args: string[]) => string {
  const bin = testFolder();
  write(join(root, 'var/lib/dpkg/status'));
  for (const name of ['deb-systemd-helper', 'deb-systemd-invoke', 'systemctl'])
    symlinkSync('/bin/true', join(bin, name));
  const flags = ['--root', root, '--log', join(root, 'log'), '--force-depends', '--force-script-chrootless'];
  return (...args) =>
    run('dpkg', [...flags, ...args], { PATH: `${bin}:${process.env.PATH}:/usr/sbin:/sbin` });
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
    const root = testFolder();
    const dpkg = dpkgIn(root);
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

test.skipIf(!isRoot || lacks('dpkg-deb', 'rpmbuild'))(
  'the .deb and the .rpm use xz by default, and dpkg and rpm install them (needs root and rpm)',
  async () => {
    const out = testFolder();
    const node = smallNode('40.0.0', process.arch === 'arm64' ? 'arm64' : 'x64');
    expect(await runPackage(['--node', node, '--node-license', 'LICENSE', '--out', out])).toMatchObject({
      code: 0,
    });
    const find = (extension: string) =>
      join(out, readdirSync(out).find((name) => name.endsWith(extension)) ?? '');

    // A .deb is an ar archive, which has its members' names in plain text.
    expect(readFileSync(find('.deb')).includes('data.tar.xz')).toBe(true);
    const debian = testFolder();
    dpkgIn(debian)('--install', find('.deb'));
    expect(installedVersion(debian)).toBe(productVersion());

    const query = ['-qp', '--queryformat', '%{PAYLOADCOMPRESSOR} %{PAYLOADFLAGS}', find('.rpm')];
    expect(execFileSync(pathOf('rpm'), query, { encoding: 'utf8' })).toBe('xz 6');
    const redHat = rpmRoot();
    run('rpm', ['--root', redHat, '--nodeps', '--install', find('.rpm')]);
    expect(installedVersion(redHat)).toBe(productVersion());

    expect(readFileSync(find('.tar.gz')).toString('hex', 0, 2)).toBe('1f8b');
  },
);
