// Runs the built programs as on a host whose glibc cannot load lmdb's addon.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { readFailedExitCode } from '../../services/provisioner/state/store/local/inspection/result.ts';
import { requiredGlibc } from '../../services/provisioner/state/store/local/lmdb-library.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';

const folder = mkdtempSync(join(tmpdir(), 'slipway-glibc-'));
const site = join(folder, 'site');
const backup = join(folder, 'backup.tar.gz');
const settings = join(site, 'provisioner.yaml');
const sentence = `the event log needs glibc ${requiredGlibc} or newer, but this host has glibc 2.28; run the site in containers`;

/** Nothing listens at this address, so a backup reads data_dir. */
const offline = ['--provisioner', '127.0.0.1:1'];

interface Result {
  readonly status: number | null;
  readonly output: string;
}

function runWithoutAddons(glibc: string, program: string, args: readonly string[]): Result {
  const preload = `process.dlopen = () => {
      throw Object.assign(new Error('cannot open the addon'), { code: 'ERR_DLOPEN_FAILED' });
    };
    process.report.getReport = () => ({ header: { glibcVersionRuntime: '${glibc}' }, sharedObjects: [] });`;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--import', `data:text/javascript,${encodeURIComponent(preload)}`, builtFile(program), ...args],
    { cwd: folder, encoding: 'utf8', timeout: 120_000, env: { ...process.env, TMPDIR: folder } },
  );
  return { status, output: stdout + stderr };
}

function onOldHost(...args: string[]): Result {
  return runWithoutAddons('2.28', 'cli/main.js', args);
}

/** Returns the content of each file by its path, and an empty string for each directory. */
function contents(): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
  return Object.fromEntries(
    paths.map((path) => [path, statSync(path).isFile() ? readFileSync(path, 'base64') : '']),
  );
}

beforeAll(async () => {
  for (const args of [
    ['init', site, '--host', '127.0.0.1', '--no-context'],
    ['backup', backup, '--site', site, ...offline],
    // This creates an event log.
    ['restore', backup, site, '--force'],
  ]) {
    const { code, err } = await slipway(args);
    expect(code, err).toBe(0);
  }
  expect(existsSync(join(site, 'data/events/data.mdb'))).toBe(true);
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

test.each([
  ['init', ['init', 'new', '--host', '127.0.0.1']],
  ['init --force', ['init', site, '--host', '127.0.0.1', '--force']],
  ['demo', ['demo']],
  ['provisioner', ['provisioner', '--config', settings]],
  ['config check', ['config', 'check', 'provisioner', settings]],
  ['backup', ['backup', 'new.tar.gz', '--site', site, ...offline]],
  ['restore', ['restore', backup, 'new']],
  ['restore --force', ['restore', backup, site, '--force']],
  ['restore --dry-run', ['restore', backup, '--dry-run']],
])('%s names both versions and the remedy, fails, and changes no file', (_, args) => {
  const before = contents();
  const { status, output } = onOldHost(...args);
  expect(output).toContain(sentence);
  expect(output).not.toMatch(/damaged|^\s+at /m);
  expect(status).toBeGreaterThan(0);
  expect(contents()).toEqual(before);
});

test('the process that inspects a log does not report a failed read', () => {
  const program = 'services/provisioner/state/store/local/inspection/main.js';
  const { status, output } = runWithoutAddons('2.28', program, [join(site, 'data/events'), 'default']);
  expect(output).toContain(sentence);
  expect([null, 0, readFailedExitCode]).not.toContain(status);
});

test.each([
  ['init --compose', ['init', 'compose', '--host', '127.0.0.1', '--compose', '--no-context']],
  ['init --kubernetes', ['init', 'kubernetes', '--host', 'slipway.example', '--kubernetes', '--no-context']],
  ['restore --compose', ['restore', backup, 'restored', '--compose']],
  ['config check discovery', ['config', 'check', 'discovery', join(site, 'discovery.yaml')]],
])('%s works, because it opens no event log', (_, args) => {
  const { status, output } = onOldHost(...args);
  expect(status, output).toBe(0);
});

test("a cluster member's settings are accepted", () => {
  const member = join(site, 'member.yaml');
  writeFileSync(member, `${readFileSync(settings, 'utf8')}\ncluster: { url: "postgres://127.0.0.1:1/a" }\n`);
  const { status, output } = onOldHost('config', 'check', 'provisioner', member);
  expect(status, output).toBe(0);
});

test('glibc is not blamed if it is new enough', () => {
  const { status, output } = runWithoutAddons(requiredGlibc, 'cli/main.js', ['demo']);
  expect(status).toBe(1);
  expect(output).toContain('lmdb, which cannot be loaded: cannot open the addon');
  expect(output).not.toContain('glibc');
});
