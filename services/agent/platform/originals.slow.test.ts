import { chmodSync, chownSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { stateEntries } from '../control/state-entries.ts';
import { readJournal, writeJournal } from './journal.ts';

function setUp() {
  const node = new LinuxAgentHarness();
  node.write('web/conf', 'original', 0o640);
  const directory = join(node.stateDir, 'state/originals');
  const replace = (content: string, keeps = true) =>
    node.provision({
      files: [node.file('web/conf', content, { mode: 0o644 })],
      keepOriginals: keeps || undefined,
    });
  const drop = () => node.provision({ files: [node.file('other')] });
  const copies = () => readdirSync(directory).map((name) => join(directory, name));
  return { node, replace, drop, copies, path: join(node.allowed, 'web/conf') };
}

async function upgradeFromOlderJournal(node: LinuxAgentHarness) {
  const unlisted = { replaced: undefined, originals: undefined, overrides: undefined };
  writeJournal(node.stateDir, { ...readJournal(node.stateDir), ...unlisted });
  await node.boot();
}

test('keeps a private original, and restores it with its hooks even if the setting is off by then', async () => {
  const { node, replace, drop, copies, path } = setUp();
  await replace('one');
  await replace('two');
  expect(copies().map((copy) => statSync(copy).mode & 0o777)).toEqual([0o600]);
  expect(stateEntries(node.stateDir)).toEqual(expect.arrayContaining(copies()));
  node.services = { web: { paths: [join(node.allowed, 'web')], activate: 'cp $APP/web/conf $APP/seen' } };
  await drop();
  expect([node.read('seen'), statSync(path).mode & 0o777, copies()]).toEqual(['original', 0o640, []]);
  node.write('web/conf', 'later');
  await replace('three');
  await drop();
  expect(node.read('web/conf')).toBe('later');
});

test('rolls back both the saving and the restoring of an original', async () => {
  const { node, replace, drop, copies } = setUp();
  node.hooks = { activate: 'grep -q good $APP/web/conf' };
  expect([await replace('bad'), copies()]).toEqual([false, []]);
  await replace('good');
  expect([await drop(), node.read('web/conf')]).toEqual([false, 'good']);
  node.hooks = {};
  await drop();
  expect(node.read('web/conf')).toBe('original');
});

test.each([true, false])(
  'restores a file that was deleted on the node (delivered again: %s)',
  async (again) => {
    const { node, replace, drop } = setUp();
    await replace('one');
    rmSync(join(node.allowed, 'web'), { recursive: true });
    if (again) await replace('two');
    await drop();
    await drop();
    expect(node.read('web/conf')).toBe('original');
  },
);

test.each([true, false])(
  'does not take delivered content for an original (older journal: %s)',
  async (isOld) => {
    const { node, replace, drop } = setUp();
    await replace('one', false);
    if (isOld) await upgradeFromOlderJournal(node);
    await replace('two');
    await replace('three');
    await drop();
    expect(node.read('web/conf')).toBe('three');
  },
);

test('keeps the original of a file that the agent of an older journal did not replace', async () => {
  const { node, replace, drop } = setUp();
  await drop();
  await upgradeFromOlderJournal(node);
  await replace('one');
  await drop();
  expect(node.read('web/conf')).toBe('original');
});

test('replaces nothing if neither an older journal nor the manifest shows who wrote a file', async () => {
  const { node, replace } = setUp();
  await replace('one', false);
  await node.agent.reprovision(node.newCall());
  await node.boot();
  await upgradeFromOlderJournal(node);
  expect([await replace('two'), node.read('web/conf')]).toEqual([false, 'one']);
  expect(await node.failure()).toMatch(/older agent.*keep_originals/);
});

test('starts with an older journal if a delivered path cannot be inspected', async () => {
  const { node, replace, path } = setUp();
  await replace('one', false);
  rmSync(dirname(path), { recursive: true });
  symlinkSync('web', dirname(path));
  await upgradeFromOlderJournal(node);
  expect(readJournal(node.stateDir).replaced).toEqual([path]);
});

test('leaves a file in place if its original is damaged', async () => {
  const { node, replace, drop, copies } = setUp();
  await replace('one');
  for (const copy of copies()) writeFileSync(copy, 'noise');
  expect([await drop(), node.read('web/conf')]).toEqual([true, 'one']);
});

test('replaces nothing and runs no hook if the originals together exceed the limit', async () => {
  const { node, copies } = setUp();
  node.write('large', 'x'.repeat(2 ** 24));
  node.hooks = { activate: 'touch $APP/ran' };
  const files = [node.file('web/conf', 'new'), node.file('large', 'new')];
  expect(await node.provision({ files, keepOriginals: true })).toBe(false);
  expect(await node.failure()).toMatch(/large .*16 MiB.*keep_originals/);
  expect([node.read('web/conf'), node.read('large')?.length, copies()]).toEqual(['original', 2 ** 24, []]);
  expect(readdirSync(node.allowed).sort()).toEqual(['large', 'web']);
  rmSync(join(node.allowed, 'large'));
  expect(await node.provision({ files, keepOriginals: true })).toBe(true);
});

test.runIf(process.geteuid?.() === 0)(
  "replaces another user's file in a shared directory only if the configuration names that owner",
  async () => {
    const { node, replace, drop, path } = setUp();
    chmodSync(dirname(path), 0o775);
    chownSync(path, 1234, 0);
    expect([await replace('one'), node.read('web/conf')]).toEqual([false, 'original']);
    await node.provision({ files: [node.file('web/conf', 'one', { owner: '1234' })], keepOriginals: true });
    expect(node.read('web/conf')).toBe('one');
    await drop();
    expect([node.read('web/conf'), statSync(path).uid]).toEqual(['original', 1234]);
  },
);

test('an original that has no place any more does not fail the activation', async () => {
  const { node, replace, drop } = setUp();
  await replace('one');
  rmSync(join(node.allowed, 'web'), { recursive: true });
  node.write('web', 'now a file');
  expect([await drop(), node.read('web')]).toEqual([true, 'now a file']);
});
