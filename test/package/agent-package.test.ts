// Builds the agent's .deb, and runs its removal scripts on temporary trees.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { buildPackages, maintainerOf } from '../../packaging/agent/archives.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { SiteKeys } from '../support/site-keys.ts';

const isMissing = (program: string) => spawnSync(program, ['--version']).error !== undefined;

test('the maintainer comes from DEBFULLNAME and DEBEMAIL', () => {
  expect(maintainerOf({ DEBEMAIL: 'Site Ops <ops@example.net>' })).toBe('Site Ops <ops@example.net>');
  expect(() => maintainerOf({ DEBEMAIL: 'ops' })).toThrow('DEBEMAIL');
  expect(() => maintainerOf({ DEBFULLNAME: 'Ops\nEssential: yes' })).toThrow('DEBFULLNAME');
});

describe.skipIf(isMissing('dpkg-deb'))('the .deb (needs dpkg-deb)', () => {
  const unpacked = mkdtempSync(join(tmpdir(), 'slipway-deb-'));
  let deb = '';

  beforeAll(async () => {
    vi.stubEnv('DEBFULLNAME', 'Site Ops').stubEnv('DEBEMAIL', 'ops@example.net');
    // A small program stands in for Node.js, which takes long to compress.
    const runtime = { ...inspectRuntime('/bin/true', 'LICENSE'), binary: join(unpacked, 'node') };
    writeFileSync(runtime.binary, `#!/bin/sh\nexec '${process.execPath}' "$@"\n`);
    [, deb = ''] = await buildPackages({ runtime, version: '1.2.3-rc1', outputDirectory: unpacked });
    execFileSync('dpkg-deb', ['--raw-extract', deb, join(unpacked, 'tree')]);
    symlinkSync('/bin/true', join(unpacked, 'deb-systemd-helper'));
  });

  afterAll(() => rmSync(unpacked, { recursive: true }));

  test('names its maintainer', () => {
    expect(execFileSync('dpkg-deb', ['--field', deb, 'Maintainer']).toString()).toBe(
      'Site Ops <ops@example.net>\n',
    );
  });

  test.skipIf(isMissing('lintian'))('has no lintian errors (needs lintian)', () => {
    const { stdout, status } = spawnSync('lintian', ['--fail-on', 'error', deb], { encoding: 'utf8' });
    expect(status, stdout).toBe(0);
  });

  /** Creates the files, removes and purges the package, and returns the files that are left. */
  function purge(files: Record<string, string>, afterRemoval = (_root: string) => {}) {
    const root = testFolder();
    mkdirSync(join(root, 'var/lib'), { recursive: true });
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(root + path), { recursive: true });
      writeFileSync(root + path, text);
    }
    const run = (script: string, action: string) => {
      const env = { PATH: `${unpacked}:${process.env.PATH}`, DPKG_ROOT: root };
      const { status, stderr } = spawnSync(join(unpacked, 'tree/DEBIAN', script), [action], {
        env,
        encoding: 'utf8',
      });
      expect(status, stderr).toBe(0);
      return stderr;
    };
    symlinkSync(join(unpacked, 'tree/usr'), join(root, 'usr'));
    const warnings = run('prerm', 'remove');
    rmSync(join(root, 'usr'));
    expect(Object.keys(files).filter((path) => !existsSync(root + path))).toEqual([]);
    afterRemoval(root);
    const err = warnings + run('postrm', 'purge');
    const all = readdirSync(root, { recursive: true, encoding: 'utf8' }).map((path) => `/${path}`);
    return { root, err, left: all.filter((path) => statSync(root + path).isFile()).toSorted() };
  }

  const config = '/etc/slipway/agent.yaml';
  const token = '/etc/slipway/provisioning.jwt';
  const named = (paths: string[]) => Object.fromEntries(paths.map((path) => [path, 'content']));

  function state(directory: string, delivered: string[] = []): Record<string, string> {
    const configuration = {
      digest: '',
      run_id: '0192f0c0-0000-7000-8000-000000000001',
      status: 'INSTALLED',
      staging: 'staging-1',
      files: delivered.map((path) => ({ path, sha256: '' })),
    };
    const manifest = { format: 1, identity: 'n1', configurations: 1, configuration, runs: [] };
    const names = [
      'server.seed',
      'ssl/private.pem',
      'node-key.json',
      'node-key.json.new',
      'activate.log',
      'state/staging-1/0',
      `state/backup-${configuration.run_id}/0`,
    ];
    return {
      ...named([...delivered, ...names.map((name) => join(directory, name))]),
      [join(directory, 'state/manifest.json')]: JSON.stringify(manifest),
    };
  }

  test('purging deletes the token and the state, and keeps delivered files', () => {
    const delivered = '/etc/slipway/node/server.seed';
    const { root, left, err } = purge({
      [config]: 'misspelt: 1',
      [token]: 't',
      ...state('/var/lib/slipway-agent', [delivered]),
    });
    expect({ left, err }).toEqual({ left: [config, delivered], err: '' });
    expect(readdirSync(join(root, 'var/lib'))).toEqual([]);
  });

  test('purging keeps the other files in a shared state_dir', async () => {
    const others = ['/srv/my data/ssl/site.pem', '/srv/my data/state/backup-2020/1', '/srv/my data/www/0'];
    const { left } = purge({
      [config]: 'state_dir: ../../srv/my data\njwt_file: node.jwt',
      '/etc/slipway/node.jwt': await new SiteKeys().token(Math.floor(Date.now() / 1000)),
      ...state('/srv/my data'),
      ...named(others),
    });
    expect(left).toEqual([config, ...others]);
  });

  test.each([
    [
      'state_dir and jwt_file name other files',
      'state_dir: /etc\njwt_file: /etc/passwd',
      /keeping .*passwd.*keeping/s,
    ],
    ['state_dir is the root', 'state_dir: /', /keeping/],
    ['the settings are unreadable', 'state_dir: [', /delete any jwt_file and state_dir yourself/],
  ])('purging deletes nothing if %s', (_, yaml, message) => {
    const files = { [config]: yaml, ...named(['/etc/passwd', '/etc/ssl/private.pem', '/server.seed']) };
    const { left, err } = purge(files);
    expect(left).toEqual(Object.keys(files).toSorted());
    expect(err).toMatch(message);
  });

  test('purging keeps a delivered token, and the keys if state_dir is also config_dir', () => {
    const { left } = purge({ [config]: 'state_dir: /srv\nconfig_dir: /srv', ...state('/srv', [token]) });
    expect(left).toEqual([config, token, '/srv/server.seed', '/srv/ssl/private.pem']);
  });

  test('purging does not follow a link that appeared after the removal', () => {
    const { left } = purge(state('/var/lib/slipway-agent'), (root) => {
      renameSync(join(root, 'var/lib/slipway-agent/ssl'), join(root, 'moved'));
      symlinkSync(join(root, 'moved'), join(root, 'var/lib/slipway-agent/ssl'));
    });
    expect(left).toEqual(['/moved/private.pem']);
  });
});
