import {
  lchownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { mayMount, SmallDisk } from '../../../test/support/small-disk.ts';
import { readState } from '../control/state-dir.ts';
import { planFiles } from './file-plan.ts';

const isRoot = process.geteuid?.() === 0;

describe('Configure is refused, and nothing changes, for', () => {
  type Case = [string, string, (harness: LinuxAgentHarness) => Partial<Configuration>];
  const files = (harness: LinuxAgentHarness, path: string, changes = {}) => ({
    files: [harness.file('good'), harness.file('other', 'x', { ...(path && { path }), ...changes })],
  });
  const link = (harness: LinuxAgentHarness, target: string, path = 'link') => {
    symlinkSync(target, join(harness.allowed, 'link'));
    return files(harness, join(harness.allowed, path));
  };

  test.each<Case>([
    ['a path outside allowed_paths', 'files[1].path', (b) => files(b, join(b.etc, 'passwd'))],
    ['a sibling with the same prefix', 'files[1].path', (b) => files(b, `${b.allowed}-2/x`)],
    ['an escape through ..', 'files[1].path', (b) => files(b, `${b.allowed}/../passwd`)],
    ['a relative escape', 'files[1].path', (b) => files(b, '../passwd')],
    ['a link to a directory outside', 'files[1].path', (b) => link(b, b.etc, 'link/new/passwd')],
    ['a link to a file outside', 'files[1].path', (b) => link(b, join(b.etc, 'hosts'))],
    ['a dangling link', 'files[1].path', (b) => link(b, join(b.etc, 'missing'))],
    ['a link loop', 'files[1].path', (b) => link(b, 'link')],
    ['a link into state_dir', 'files[1].path', (b) => link(b, b.stateDir, 'link/x')],
    ['a directory as the target', 'files[1].path', (b) => files(b, join(b.allowed, 'folder'))],
    ['a path below a regular file', 'files[1].path', (b) => files(b, join(b.allowed, 'plain/x'))],
    ['two names for one file', 'files', (b) => link(b, '.', 'link/good')],
    [
      'a file that replaces the settings',
      'files',
      (b) => ({ ...files(b, 'server.conf'), configurationJson: '{"a":"1"}' }),
    ],
    ['an unknown owner', 'files[1].owner', (b) => files(b, '', { owner: 'no-such-user' })],
    ['an unknown group', 'files[1].group', (b) => files(b, '', { group: 'no-such-group' })],
    ['an ID out of range', 'files[1].owner', (b) => files(b, '', { owner: '4294967295' })],
    ['an ssl_dir outside allowed_paths', 'ssl_dir', (b) => ({ files: [b.file('good')], sslDir: b.etc })],
    ['an ssl_dir with ..', 'ssl_dir', (b) => ({ files: [b.file('good')], sslDir: `${b.allowed}/../app` })],
    ['1,001 files', 'files', (b) => ({ files: Array.from({ length: 1001 }, (_, n) => b.file(`f${n}`)) })],
    ['more than 16 MiB', 'files', (b) => ({ files: [b.file('big', 'x'.repeat(2 ** 24 + 1))] })],
  ])('%s', async (_name, field, prepare) => {
    const harness = new LinuxAgentHarness();
    harness.write('../hosts', 'old');
    harness.write('plain', 'old');
    harness.write('folder/inside', 'old');
    const configuration = prepare(harness);
    const before = harness.snapshot();
    await expect(harness.configure(configuration)).rejects.toMatchObject({
      refusal: { reason: 'ARGUMENT_INVALID', violations: [{ field }] },
    });
    expect(await harness.boot()).toBe(true);
    expect(harness.snapshot()).toEqual(before);
  });

  test.runIf(mayMount).each(['allowed', 'stateDir'] as const)('a full disk under %s', async (directory) => {
    const harness = new LinuxAgentHarness();
    SmallDisk.mount(harness[directory], '256k');
    const before = harness.snapshot();
    const files = [harness.file('small'), harness.file('big', 'x'.repeat(300_000))];
    await expect(harness.configure({ files })).rejects.toMatchObject({ code: 'ENOSPC' });
    expect((await readState(harness.stateDir))?.configuration).toBeUndefined();
    expect(readdirSync(join(harness.stateDir, 'state'))).toEqual(['manifest.json']);
    expect(harness.snapshot()).toEqual(before);
  });
});

test('a file is written once if a link gives it two names with the same content', async () => {
  const harness = new LinuxAgentHarness();
  writeFileSync(join(harness.allowed, 'available'), 'old');
  symlinkSync('available', join(harness.allowed, 'enabled'));
  const secret = harness.file('secret');
  await harness.provision({
    files: [secret, harness.file('available', 'new'), harness.file('enabled', 'new')],
    secrets: { paths: [secret.path], standardFiles: false },
  });
  const { files = [], secretPaths } = (await readState(harness.stateDir))?.configuration ?? {};
  expect(secretPaths).toEqual([secret.path]);
  expect(files.filter(({ path }) => path.endsWith('available'))).toHaveLength(1);
  expect(readFileSync(join(harness.allowed, 'available'), 'utf8')).toBe('new');
  expect(readlinkSync(join(harness.allowed, 'enabled'))).toBe('available');
});

test('an update keeps a file that two of its certificates share through a link', async () => {
  const { allowed, stateDir, etc } = new LinuxAgentHarness();
  const kept = { path: join(allowed, 'ca.pem'), content: 'ca', mode: 0o644 };
  const request = { sslFolder: 'ssl', standardFiles: [], helperFiles: [], helperDirectories: [] };
  const plan = (keptFiles: (typeof kept)[]) =>
    planFiles(
      {
        ...request,
        keptFiles,
        readOwnKeys: async () => ({ seed: undefined, csrKeyPem: undefined, csrPem: undefined }),
      },
      { config_dir: join(etc, 'node'), state_dir: stateDir, allowed_paths: [allowed] },
    );
  expect(new Set((await plan([kept, { ...kept }])).files.map(({ path }) => path))).toEqual(
    new Set([kept.path]),
  );
  await expect(plan([kept, { ...kept, content: 'other' }])).rejects.toMatchObject({
    refusal: { reason: 'ARGUMENT_INVALID' },
  });
});

test('a link that stays inside allowed_paths is written through', async () => {
  const harness = new LinuxAgentHarness();
  harness.write('available/site', 'old');
  mkdirSync(join(harness.allowed, 'enabled'));
  symlinkSync('../available/site', join(harness.allowed, 'enabled/site'));
  await harness.provision({ files: [harness.file('enabled/site')] });
  expect([harness.read('available/site'), harness.read('enabled/site')]).toEqual(['new', 'new']);
});

test.runIf(isRoot)('another user cannot redirect an allowed directory with a link', async () => {
  const harness = new LinuxAgentHarness();
  rmdirSync(harness.allowed);
  symlinkSync(harness.etc, harness.allowed);
  lchownSync(harness.allowed, 12345, 12345);
  for (const path of ['passwd', '../passwd']) {
    await expect(harness.configure({ files: [harness.file(path)] })).rejects.toMatchObject({
      reason: 'ARGUMENT_INVALID',
    });
  }
});

test('the mode is the given one, or that of the replaced file, or 0644', async () => {
  const harness = new LinuxAgentHarness();
  harness.write('secret', 'old', 0o600);
  await harness.provision({
    files: [harness.file('secret'), harness.file('dir/fresh'), harness.file('tool', '', { mode: 0o2750 })],
  });
  const modeOf = (path: string) => statSync(join(harness.allowed, path)).mode & 0o7777;
  expect(['secret', 'dir/fresh', 'dir', 'tool'].map(modeOf)).toEqual([0o600, 0o644, 0o755, 0o2750]);
});

test.runIf(isRoot)('the owner and group are set by name or ID, and kept if they are omitted', async () => {
  const harness = new LinuxAgentHarness();
  const attributes = () => statSync(join(harness.allowed, 'a'));
  await harness.provision({
    files: [harness.file('a', '1', { owner: '12345', group: 'root', mode: 0o4755 })],
  });
  expect(attributes()).toMatchObject({ uid: 12345, gid: 0, mode: 0o104755 });
  await harness.provision({ files: [harness.file('a', '2', { group: '54321' })] });
  expect(attributes()).toMatchObject({ uid: 12345, gid: 54321, mode: 0o100755 });
});

test("settings, keys and policies are installed in Choria Server's layout, and only at activation", async () => {
  const harness = new LinuxAgentHarness();
  await harness.boot();
  await harness.agent.generateEd25519Key(harness.newCall(), Buffer.alloc(32));
  await harness.configure({
    configurationJson: '{"a":"1"}',
    caPem: 'ca',
    actionPolicies: new Map([['x.policy', 'p']]),
    opaPolicies: new Map([['y.rego', 'r']]),
    files: [harness.file('', 'relative', { path: 'extra/z' })],
  });
  expect(Object.keys(harness.snapshot())).toEqual(['app']);
  await harness.boot();
  const installed = Object.entries(harness.snapshot()).filter(([, entry]) => entry.startsWith('100'));
  expect(Object.fromEntries(installed.map(([path, entry]) => [path, entry.slice(3, 6)]))).toEqual({
    'node/server.conf': '600',
    'node/server.seed': '600',
    'node/ssl/ca.pem': '644',
    'node/policies/x.policy': '644',
    'node/policies/rego/y.rego': '644',
    'node/extra/z': '644',
  });
});
