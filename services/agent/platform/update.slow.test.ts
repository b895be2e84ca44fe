import fs, { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { boundCall, deliver, withNewCredentials } from '../../../test/support/agent-updates.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { findKeyMismatches } from '../../../test/support/node-state/key-problems.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { readState, readStatus, resetState } from '../control/state-dir.ts';
import { formatStatus } from '../control/status.ts';

const wait = { timeout: 120_000 };
const hourMs = 3_600_000;
const ownKeys = ['server.seed', 'ssl/private.pem', 'ssl/csr.pem'];

async function enrolled(credentialsValidForMs: number | undefined, claims = {}) {
  const node = new LinuxAgentHarness();
  node.hasNodeKey = true;
  await node.boot();
  const files = [node.file('web/cert.pem', 'old'), node.file('db/conf', 'old')];
  await deliver(node.agent, boundCall(node.newCall()), { files, credentialsValidForMs }, claims);
  await node.boot();
  return node;
}

function changesOf(node: LinuxAgentHarness, kind: 'update' | 'renewal') {
  const added = kind === 'update' ? [node.file('db/other')] : [];
  return { files: [node.file('web/cert.pem'), ...added], credentialsValidForMs: hourMs };
}

async function expectMatchingKeys({ configDir, stateDir }: LinuxAgentHarness): Promise<void> {
  const read = (directory: string, path: string) => readFileSync(join(directory, path), 'utf8');
  expect(await findKeyMismatches(async (path) => read(configDir, path), [])).toEqual([]);
  for (const path of ownKeys) expect(read(stateDir, path)).toBe(read(configDir, path));
}

/** Boots, and returns a copy of the disk from before each rename. */
async function bootAndRecord(node: LinuxAgentHarness): Promise<string[]> {
  const directory = temporaryDirectory();
  const copies: string[] = [];
  const spies = (['rename', 'renameSync'] as const).map((name) => {
    const original = fs[name];
    return vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
      const copy = join(directory, String(copies.length));
      cpSync(node.root, copy, { recursive: true });
      copies.push(copy);
      Reflect.apply(original, fs, args);
    });
  });
  syncBuiltinESMExports();
  await node.boot().finally(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
  return copies;
}

test.each([
  ['renewal', 'true'],
  ['update', 'false'],
] as const)(
  'a kill at each step of a run of kind %s with a check of %s ends with all old or all new files',
  wait,
  async (kind, check) => {
    const node = await enrolled(hourMs);
    const before = node.snapshot();
    if (check === 'false') node.hooks = { check, timeout: 1_000 };
    await deliver(node.agent, boundCall(node.newCall(), kind), changesOf(node, kind));
    expect(node.snapshot()).toEqual(before);
    const copies = await bootAndRecord(node);
    const after = node.snapshot();
    if (check === 'false') expect(after).toEqual(before);
    else expect(node.read('web/cert.pem')).toBe('new');
    expect(copies.length).toBeGreaterThan(10);
    const contents = (tree: Record<string, string>) =>
      Object.entries(tree).filter(([, entry]) => entry.startsWith('100'));
    for (const copy of copies) {
      rmSync(node.root, { recursive: true });
      cpSync(copy, node.root, { recursive: true });
      expect(await node.boot()).toBe(false);
      expect(contents(node.snapshot())).toEqual(contents(after));
      await expectMatchingKeys(node);
      expect((await readState(node.stateDir))?.pending).toBeUndefined();
    }
  },
);

test.each(['true', 'false'])(
  'a kill at each step of an update with a check of %s loses no original',
  wait,
  async (check) => {
    const node = await enrolled(hourMs);
    const send = (name: string, kind: 'update' | 'renewal' = 'update') =>
      deliver(node.agent, boundCall(node.newCall(), kind), { files: [node.file(name)], keepOriginals: true });
    for (const name of ['a', 'b']) node.write(name, name);
    for (const kind of ['update', 'renewal'] as const) {
      await send('a', kind);
      await node.boot();
    }
    await send('b');
    node.hooks = { check: `test -e $APP/c || ${check}`, timeout: check === 'true' ? 30_000 : 1_000 };
    for (const copy of await bootAndRecord(node)) {
      rmSync(node.root, { recursive: true });
      cpSync(copy, node.root, { recursive: true });
      await node.boot();
      expect([node.read('a'), node.read('b')]).toEqual(check === 'true' ? ['a', 'new'] : ['new', 'b']);
      await send('c');
      await node.boot();
      expect([node.read('a'), node.read('b')]).toEqual(['a', 'b']);
    }
  },
);

describe.each(['update', 'renewal'] as const)('%s', (kind) => {
  test('that fails restores the service, and is reported until the next commit', wait, async () => {
    const node = await enrolled(hourMs);
    const { provisioned } = node.registry.last;
    node.hooks = {
      activate:
        'echo $SLIPWAY_RUN_KIND $(cat "$APP/web/cert.pem") >> "$ROOT/trace"; grep -q old "$APP/web/cert.pem"',
    };
    const call = boundCall(node.newCall(), kind);
    await deliver(node.agent, call, changesOf(node, kind));
    expect(await node.boot()).toBe(false);
    expect(readFileSync(join(node.root, 'trace'), 'utf8')).toBe(`${kind} new\n${kind} old\n`);
    const activationFailure = { runId: call.caller.run };
    expect(node.registry.last).toMatchObject({
      provisioned,
      activationFailure,
      checkIn: { updateRunId: undefined },
    });
    expect(formatStatus(await readStatus(node.stateDir))).toContain(
      `Activation of update ${call.caller.run} failed`,
    );

    node.hooks = {};
    const next = boundCall(node.newCall(), kind);
    await deliver(node.agent, next, changesOf(node, kind));
    await node.boot();
    const checkIn = { updateRunId: next.caller.run };
    expect(node.registry.last).toMatchObject({ provisioned, activationFailure: undefined, checkIn });
  });
});

test('a renewal touches only credentials and their services, and a later update still removes files', async () => {
  const node = await enrolled(hourMs);
  const activate = (name: string) => `echo ${name} >> "$ROOT/trace"`;
  const service = (name: string) => ({ paths: [join(node.allowed, name)], activate: activate(name) });
  node.hooks = { activate: activate('node') };
  node.services = { web: service('web'), db: service('db') };
  node.write('db/conf', 'edited');
  const before = node.snapshot();
  await deliver(node.agent, boundCall(node.newCall(), 'renewal'), changesOf(node, 'renewal'));
  await node.boot();
  const after = node.snapshot();
  const credentials = [...ownKeys, 'server.jwt', 'ssl/certificate.pem'].map((path) => `node/${path}`);
  const changed = Object.keys({ ...before, ...after }).filter((path) => before[path] !== after[path]);
  expect(changed.sort()).toEqual(['app/web/cert.pem', ...credentials.sort()]);
  expect(readFileSync(join(node.root, 'trace'), 'utf8')).toBe('node\nweb\n');

  await deliver(node.agent, boundCall(node.newCall(), 'update'), changesOf(node, 'update'));
  await node.boot();
  expect(Object.keys(node.snapshot())).not.toContain('app/db/conf');
});

test('a deleted credential does not drop an accepted update', async () => {
  const node = await enrolled(hourMs);
  await deliver(node.agent, boundCall(node.newCall(), 'update'), changesOf(node, 'update'));
  rmSync(join(node.configDir, 'server.jwt'));
  expect(await node.boot()).toBe(false);
  expect(Object.keys(node.snapshot())).toEqual(expect.arrayContaining(['app/db/other', 'node/server.jwt']));
  await expectMatchingKeys(node);
});

test.each<[string, (node: LinuxAgentHarness) => unknown]>([
  ['a reset', (node) => resetState(node.stateDir)],
  ['a rename', (node) => Object.assign(node, { identity: 'web-2.example.net' })],
])('%s drops an accepted update', async (_name, act) => {
  const node = await enrolled(hourMs);
  await deliver(node.agent, boundCall(node.newCall(), 'update'), changesOf(node, 'update'));
  await act(node);
  expect(await node.boot()).toBe(true);
  expect((await readState(node.stateDir))?.pending).toBeUndefined();
  expect(Object.keys(node.snapshot())).not.toContain('app/db/other');
});

describe('credentials that have expired', () => {
  test('leave an enrolled node configured and due, and any other in provisioning mode', async () => {
    const node = await enrolled(hourMs, { exp: Math.floor((Date.now() + hourMs) / 1000) });
    expect(node.registry.last.checkIn?.renewalDue).toBe(false);
    node.now = () => Date.now() + 2 * hourMs;
    expect(await node.boot()).toBe(false);
    expect(node.registry.last.checkIn?.renewalDue).toBe(true);
    expect(node.logged).toEqual([expect.stringContaining('have expired')]);
    node.hasNodeKey = false;
    expect(await node.boot()).toBe(true);
  });

  test.each(['provisioner', 'agent'])('are shown if an older %s gave no lifetime', async (older) => {
    const node = await enrolled(undefined, { iat: 1_700_000_000, exp: 1_700_000_600 });
    if (older === 'agent') {
      const manifest = JSON.parse(readFileSync(manifestPath(node.stateDir), 'utf8'));
      manifest.configuration.credentials = undefined;
      writeFileSync(manifestPath(node.stateDir), JSON.stringify(manifest));
      await node.boot();
    }
    const status = await readStatus(node.stateDir);
    expect(status).toMatchObject({
      credentialsExpireAt: '2023-11-14T22:23:20.000Z',
      credentialsExpired: true,
    });
    expect(formatStatus(status)).toMatch(/^Credentials: expired at 2023.*\nRenewal: +due at /m);
    expect((await readState(node.stateDir))?.configuration?.credentials?.renewAt).toBe(1_700_000_300_000);
  });
});

test('a node checks in as soon as it is adopted', async () => {
  const node = new LinuxAgentHarness();
  node.hasNodeKey = true;
  await node.boot();
  const call = node.newCall();
  await node.agent.configure(call, await withNewCredentials(node.agent, call, changesOf(node, 'update')));
  await node.boot();
  expect(node.registry.last.checkIn).toBeUndefined();
  await node.agent.getRunStatus(boundCall(node.newCall()), '');
  expect(node.registry.last).toMatchObject({ enrolled: true, checkIn: { routine: false } });
});
