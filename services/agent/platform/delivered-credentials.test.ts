import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { identity } from '../../../test/support/node-events.ts';
import { forgetCommand } from '../control/forget.ts';
import { readJournal, writeJournal } from './journal.ts';

const privateKey = '-----BEGIN PRIVATE KEY-----\n';

async function provisioned(): Promise<LinuxAgentHarness> {
  const harness = new LinuxAgentHarness();
  await harness.provision({ files: [harness.file('app.conf'), harness.file('key.pem', privateKey)] });
  return harness;
}

function forget({ stateDir, configDir, allowed }: LinuxAgentHarness): Promise<string> {
  return forgetCommand({ state_dir: stateDir, config_dir: configDir, allowed_paths: [allowed] }, () => {});
}

/** What a clone's first start writes, in order, before it runs the hook. */
const cloneSteps = [
  ({ stateDir }: LinuxAgentHarness) => writeJournal(stateDir, { ...readJournal(stateDir), renamed: true }),
  ({ stateDir }: LinuxAgentHarness) => rmSync(manifestPath(stateDir)),
  ({ allowed }: LinuxAgentHarness) => rmSync(join(allowed, 'key.pem')),
];

test.each([0, 1, 2, 3])(
  'a clone that crashed after %i steps loses the key and runs the hook once',
  async (steps) => {
    const harness = await provisioned();
    harness.hooks = { activate: 'ls "$APP" >> "$ROOT/seen"' };
    harness.identity = identity('web-2');
    for (const step of cloneSteps.slice(0, steps)) step(harness);
    expect([await harness.boot(), await harness.boot()]).toEqual([true, true]);
    expect(readFileSync(join(harness.root, 'seen'), 'utf8')).toBe('app.conf\n');
  },
);

test('forgetting lists the files that it removes, and can be repeated', async () => {
  const harness = new LinuxAgentHarness();
  await harness.provision({
    files: [harness.file('deleted'), harness.file('password', 'x', { mode: 0o640 })],
  });
  rmSync(join(harness.allowed, 'deleted'));
  expect((await forget(harness)).match(/^Removed \/.*/gm)).toEqual([
    `Removed ${join(harness.allowed, 'password')}`,
  ]);
  expect(await forget(harness)).not.toContain('Removed /');
});

test('forgetting removes the keys despite a damaged state, also those of a pending configuration', async () => {
  const harness = await provisioned();
  await harness.configure({ files: [harness.file('next.pem', privateKey)] });
  for (const path of [manifestPath(harness.stateDir), join(harness.stateDir, 'node-key.json')])
    writeFileSync(path, 'junk');
  writeFileSync(join(harness.stateDir, 'notes.txt'), 'not from Slipway');
  await forget(harness);
  expect([readdirSync(harness.stateDir), readdirSync(harness.allowed)]).toEqual([
    ['notes.txt'],
    ['app.conf'],
  ]);
});

test('forgetting does not follow a link that has replaced a delivered key', async () => {
  const harness = await provisioned();
  harness.write('own.pem', privateKey);
  rmSync(join(harness.allowed, 'key.pem'));
  symlinkSync('own.pem', join(harness.allowed, 'key.pem'));
  await forget(harness);
  expect(harness.read('own.pem')).toBe(privateKey);
});

test("forgetting a copy in other directories removes the copy's seed, and none of the original's files", async () => {
  const { root, stateDir, allowed } = await provisioned();
  const copy = { state_dir: join(root, 'state2'), config_dir: join(root, 'config2'), allowed_paths: [] };
  cpSync(stateDir, copy.state_dir, { recursive: true });
  mkdirSync(copy.config_dir);
  writeFileSync(join(copy.config_dir, 'server.seed'), 'seed');
  const notes: string[] = [];
  await forgetCommand(copy, (line) => notes.push(line));
  expect(readdirSync(copy.config_dir)).toEqual([]);
  expect(existsSync(join(allowed, 'key.pem'))).toBe(true);
  expect(notes).toContainEqual(expect.stringContaining(`Left ${join(allowed, 'key.pem')}`));
});
