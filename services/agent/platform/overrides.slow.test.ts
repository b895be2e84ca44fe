import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Call } from '../../../shared/agent/core/call.ts';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { boundCall } from '../../../test/support/agent-updates.ts';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { readState } from '../control/state-dir.ts';
import { removeDeliveredCredentials } from './delivered-credentials.ts';
import { readJournal, writeJournal } from './journal.ts';

/** Entries by their path below the allowed directory. A path that ends with a slash is a directory, and `key.pem` is a TLS key. */
type Profile = Record<string, { mode?: number; owner?: string; group?: string; content?: string }>;

const isRoot = process.geteuid?.() === 0;
const fromHelper = { resetAttributes: undefined };

class Machine extends LinuxAgentHarness {
  override hasNodeKey = true;
  #isConfigured = false;

  /** Provisions or updates the node, and returns its failure. */
  async apply(profile: Profile, changes: Partial<Configuration> = {}, kind: 'update' | 'renewal' = 'update') {
    if (!this.#isConfigured) await this.boot();
    const call = boundCall(this.newCall(), this.#isConfigured ? kind : undefined);
    const entries = (isDirectory: boolean) =>
      Object.entries(profile)
        .filter(([path]) => path.endsWith('/') === isDirectory)
        .map(([path, { content, ...attributes }]) => this.file(path.replace(/\/$/, ''), content, attributes));
    const files = entries(false);
    const key = files.find(({ path }) => path.endsWith('key.pem'));
    const configuration = agentConfiguration({
      configurationJson: '{}',
      files: [this.file('motd'), ...files.filter((each) => each !== key)],
      tlsKey: key && { ...key, mode: key.group ? 0o640 : 0o600, content: await this.#newPublicKey(call) },
      directories: entries(true),
      keepOriginals: true,
      resetAttributes: true,
      ...changes,
    });
    await this.agent.configure(call, configuration);
    await this.agent.restart(call, 0);
    this.#isConfigured = !(await this.boot());
    return await this.failure();
  }

  async #newPublicKey(call: Call) {
    const { csrPem } = await this.agent.prepareCertificates(call, { tls: true, sshDirectory: '' });
    return execFileSync('openssl', ['req', '-noout', '-pubkey'], { input: csrPem });
  }

  async reprovision() {
    await this.agent.reprovision(boundCall(this.newCall()));
    this.#isConfigured = false;
  }

  /** Creates one of the machine's own files or directories. */
  own(path: string, mode: number, uid = -1, gid = -1) {
    if (path.endsWith('/')) mkdirSync(join(this.allowed, path));
    else this.write(path, 'original');
    if (isRoot) chownSync(join(this.allowed, path), uid, gid);
    chmodSync(join(this.allowed, path), mode);
    return this;
  }

  mode(path: string) {
    return statSync(join(this.allowed, path)).mode & 0o7777;
  }

  /** Each update has a new TLS key, so its content is left out. */
  tree() {
    const entries = Object.entries(snapshot(this.allowed));
    return Object.fromEntries(entries.map(([path, text]) => [path, text.replace(/(?<=PRIVATE KEY).*/s, '')]));
  }
}

describe('random profiles', () => {
  const account = fc.constantFrom(...(isRoot ? ['0', '1001', '1002'] : ['']));
  const optional = <T>(shape: { [Key in keyof T]: fc.Arbitrary<T[Key]> }) =>
    fc.record(shape, { requiredKeys: [] });
  const file = optional({
    mode: fc.constantFrom(0o600, 0o640, 0o644, 0o4755),
    owner: account,
    group: account,
    content: fc.constantFrom('a', 'b'),
  });
  const directory = (...modes: number[]) =>
    optional({ mode: fc.constantFrom(...modes), owner: account, group: account });
  const profiles = (...modes: number[]): fc.Arbitrary<Profile> =>
    optional({
      'old/': directory(...modes),
      'old/conf': file,
      'old/added': file,
      'old/key.pem': optional({ owner: account, group: account }),
      'new/': directory(...modes),
      'new/deep/': directory(...modes),
      'new/deep/conf': file,
      'shared/conf': file,
    });
  const machine = () =>
    new Machine()
      .own('old/', 0o751, 1003, 1004)
      .own('old/conf', 0o660, 1005, 1006)
      .own('old/key.pem', 0o640, 0, 1008)
      .own('shared/', 0o3777, 0, 1007);
  const parameters = { seed: Number(process.env.FC_SEED ?? 1), numRuns: Number(process.env.FC_RUNS ?? 20) };

  function expectTree(node: Machine, expected: Record<string, string>) {
    // The agent never removes a directory that it has created.
    const isLeftOver = (path: string) => !(path in expected) && ['new', 'new/deep'].includes(path);
    expect(Object.fromEntries(Object.entries(node.tree()).filter(([path]) => !isLeftOver(path)))).toEqual(
      expected,
    );
  }

  test('A, B and A again leave the same as A alone', { timeout: 600_000 }, async () => {
    const profile = profiles(0o700, 0o755, 0o2750);
    await fc.assert(
      fc.property(profile, profile, async (a, b) => {
        const node = machine();
        expect(await node.apply(a)).toBeUndefined();
        const expected = node.tree();
        expect(await node.apply(b)).toBeUndefined();
        expect(await node.apply(a)).toBeUndefined();
        expectTree(node, expected);
      }),
      parameters,
    );
  });

  test('a node with any history ends up like a new machine', {
    tags: 'extended',
    timeout: 600_000,
  }, async () => {
    // A group that a new file inherits from a setgid directory is not one that Slipway has set.
    const profile = profiles(0o700, 0o755, 0o1750);
    const step = fc.tuple(profile, fc.constantFrom('update', 'failure', 'reprovision', 'helper'));
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 4 }), profile, async (history, last) => {
        const node = machine();
        for (const [each, how] of history) {
          const before = node.tree();
          node.hooks = how === 'failure' ? { check: 'false', timeout: 500 } : {};
          const failure = await node.apply(each, how === 'helper' ? fromHelper : {});
          expect(failure !== undefined).toBe(how === 'failure');
          if (how === 'failure') expect(node.tree()).toEqual(before);
          if (how === 'reprovision') await node.reprovision();
        }
        node.hooks = {};
        const fresh = machine();
        for (const each of [node, fresh]) expect(await each.apply(last)).toBeUndefined();
        expectTree(node, fresh.tree());
      }),
      parameters,
    );
  });
});

test('keeps a mode that Slipway has not set, and returns to it later', async () => {
  const node = new Machine();
  for (const local of [0o604, 0o664]) {
    await node.apply({ conf: {} });
    chmodSync(join(node.allowed, 'conf'), local);
    await node.apply({ conf: { content: 'edited' } });
    expect(node.mode('conf')).toBe(local);
    await node.apply({ conf: { mode: 0o600 } });
    await node.apply({ conf: {} });
    expect(node.mode('conf')).toBe(local);
  }
});

test("resets nothing for a helper's reply or a renewal, and runs a service's hooks for a reset", async () => {
  const node = new Machine().own('web/', 0o755);
  await node.apply({ 'web/': { mode: 0o700 }, 'web/conf': { mode: 0o600 } });
  const before = node.tree();
  node.services = {
    web: { paths: [join(node.allowed, 'web')], activate: 'stat -c %a $APP/web/conf >$APP/seen' },
  };
  await node.apply({ 'web/conf': {} }, {}, 'renewal');
  await node.apply({ 'web/conf': {} }, fromHelper);
  expect(node.tree()).toEqual(before);
  await node.apply({ 'web/conf': {} });
  expect([node.mode('web'), node.read('seen')]).toEqual([0o755, '644\n']);
});

test.each(['updated', 'reprovisioned'])(
  'keeps a mode that an older agent has set when the node is %s',
  async (how) => {
    const node = new Machine();
    await node.apply({ 'dir/': { mode: 0o700 }, set: { mode: 0o600 }, unset: {} });
    const before = node.tree();
    writeJournal(node.stateDir, { ...readJournal(node.stateDir), overrides: undefined });
    await node.boot();
    expect(node.tree()).toEqual(before);
    if (how === 'reprovisioned') await node.reprovision();
    await node.apply({ 'dir/': { mode: 0o750 }, set: { mode: 0o640 }, unset: { mode: 0o640 } });
    await node.apply({ 'dir/': {}, set: {}, unset: {} });
    expect(['dir', 'set', 'unset'].map((path) => node.mode(path))).toEqual([0o750, 0o640, 0o644]);
  },
);

test('does not expose a dropped file or a dropped new directory that stays in place', async () => {
  const node = new Machine().own('conf', 0o644);
  await node.apply({ 'data/': { mode: 0o700 }, conf: { mode: 0o600 } }, { keepOriginals: undefined });
  await node.apply({});
  expect([node.mode('data'), node.mode('conf')]).toEqual([0o700, 0o600]);
  await node.apply({ 'data/file': {}, conf: {} });
  expect([node.mode('data'), node.mode('conf')]).toEqual([0o755, 0o644]);
});

test.each([undefined, true] as const)(
  "does not expose a file without an original in the machine's directory (%s)",
  async (keepOriginals) => {
    const node = new Machine().own('web/', 0o755).own('web/conf', 0o644);
    await node.apply({ 'web/': { mode: 0o700 }, 'web/conf': {} }, { keepOriginals });
    rmSync(join(node.stateDir, 'state/originals'), { recursive: true, force: true });
    await node.apply({});
    expect(node.mode('web')).toBe(0o700);
    await node.apply({ 'web/conf': {} });
    expect(node.mode('web')).toBe(0o755);
  },
);

test('keeps the modes that dropped paths have been given since', async () => {
  const node = new Machine().own('conf', 0o644);
  await node.apply({ 'data/': { mode: 0o750 }, conf: { mode: 0o600 } }, { keepOriginals: undefined });
  await node.apply({});
  chmodSync(join(node.allowed, 'data'), 0o700);
  chmodSync(join(node.allowed, 'conf'), 0o640);
  await node.apply({ 'data/file': {}, conf: {} });
  expect([node.mode('data'), node.mode('conf')]).toEqual([0o700, 0o640]);
});

test.runIf(isRoot)('reports no value for a group that depends on the next profile', async () => {
  const node = new Machine();
  await node.apply({ 'dir/': { mode: 0o2750, group: '1001' }, 'dir/conf': { group: '1001' } });
  const { installation } = await node.agent.getInventory(boundCall(node.newCall(), 'update'));
  const path = join(node.allowed, 'dir/conf');
  expect(installation?.earlierAttributes?.items).toContainEqual({
    path,
    attribute: 'group',
    protectsData: false,
  });
});

test('resets a new directory that a rollback could not remove', async () => {
  const node = new Machine();
  node.hooks = { check: 'touch $APP/data/log; false', timeout: 900 };
  await node.apply({ 'data/': { mode: 0o700 } });
  expect(node.mode('data')).toBe(0o700);
  node.hooks = {};
  await node.apply({ 'data/': {} });
  expect(node.mode('data')).toBe(0o755);
});

test.each(['nothing', 'a link', 'a file'])(
  'skips a dropped directory that was replaced by %s',
  async (kind) => {
    const node = new Machine().own('data/', 0o755).own('private/', 0o700);
    await node.apply({ 'data/': { mode: 0o750 } });
    rmSync(join(node.allowed, 'data'), { recursive: true });
    if (kind === 'a link') symlinkSync('private', join(node.allowed, 'data'));
    if (kind === 'a file') node.own('data', 0o600);
    const before = node.tree();
    expect(await node.apply({})).toBeUndefined();
    expect(node.tree()).toEqual(before);
  },
);

test('gives a file none of the attributes of the directory that it replaces', async () => {
  const node = new Machine();
  await node.apply({ 'conf/': {} });
  await node.apply({ 'conf/': { mode: 0o700 } });
  expect(await node.apply({ conf: {} })).toBeUndefined();
  expect(node.mode('conf')).toBe(0o644);
});

test.runIf(isRoot)(
  'takes back a directory in a shared one from the owner that Slipway gave it to',
  async () => {
    const node = new Machine().own('tmp/', 0o1777);
    await node.apply({ 'tmp/app/conf': {} });
    const before = node.tree();
    await node.apply({ 'tmp/app/': { owner: '1001' }, 'tmp/app/conf': { owner: '1001' } });
    expect(await node.apply({ 'tmp/app/conf': {} })).toBeUndefined();
    expect(node.tree()).toEqual(before);
  },
);

test.runIf(isRoot)('never returns a file to the user who planted it in a shared directory', async () => {
  const node = new Machine().own('tmp/', 0o1777).own('tmp/conf', 0o666, 1001, 1001);
  const profile = { 'tmp/conf': { mode: 0o600, owner: '1002', group: '1002' } };
  expect(await node.apply(profile)).toContain('belongs to user 1001 in a shared directory');
  expect(node.tree()['tmp/conf']).toBe('100666 1001:1001 original');
  await node.apply(profile, { keepOriginals: undefined });
  await node.apply({ 'tmp/conf': {} });
  expect(node.tree()['tmp/conf']).toBe('100644 0:0 new');
});

test.runIf(spawnSync('setfacl', ['--version']).status === 0)(
  "returns the mask of an ACL, and never gives the mask's access to the group",
  async () => {
    const node = new Machine().own('conf', 0o600);
    const path = join(node.allowed, 'conf');
    execFileSync('setfacl', ['-m', 'u:1001:r', path]);
    const acl = () => execFileSync('getfacl', ['-p', path], { encoding: 'utf8' });
    const before = acl();
    for (const next of [{ conf: {} }, {}]) {
      await node.apply({ conf: { mode: 0o600 } });
      await node.apply(next);
      expect(acl()).toBe(before);
    }
    // A wider mode removes the ACL.
    await node.apply({ conf: { mode: 0o660 } });
    await node.apply({ conf: {} });
    expect(node.mode('conf')).toBe(0o600);
  },
);

test.each([
  ["a helper's file stays without an original", { ...fromHelper, keepOriginals: undefined }, /new$/],
  ["a helper's file gets its original back", fromHelper, /original$/],
  ["a profile's secret is deleted without an original", { keepOriginals: undefined }, /^deleted$/],
])('when a disk is reused, %s', async (_, changes, expected) => {
  const node = new Machine().own('sudoers', 0o440);
  const path = join(node.allowed, 'sudoers');
  const isFromHelper = 'resetAttributes' in changes;
  const secrets = (isMarked: boolean) => ({
    paths: isMarked ? [path] : [],
    standardFiles: false,
    salt: Buffer.alloc(32),
  });
  // The update has to reverse the kind of the first configuration.
  const first = { resetAttributes: isFromHelper || undefined, secrets: secrets(isFromHelper) };
  await node.apply({ sudoers: { mode: 0o440, content: 'first' } }, { ...changes, ...first });
  await node.apply({ sudoers: { mode: 0o440 } }, { ...changes, secrets: secrets(!isFromHelper) });
  // Every release deletes the files that these lists name.
  const lists = [
    readJournal(node.stateDir).secret_paths,
    (await readState(node.stateDir))?.configuration?.secretPaths,
  ];
  expect(lists).toEqual(isFromHelper ? [undefined, undefined] : [[path], [path]]);
  const directories = { config_dir: node.configDir, state_dir: node.stateDir, allowed_paths: [node.allowed] };
  removeDeliveredCredentials(readJournal(node.stateDir), directories, () => expect.unreachable());
  expect(node.tree().sudoers ?? 'deleted').toMatch(expected);
});

test("a reused disk keeps a helper's private file if its original cannot be restored", async () => {
  const node = new Machine().own('sudoers', 0o440);
  await node.apply({ sudoers: { mode: 0o440 }, password: { mode: 0o600 } }, fromHelper);
  // The restore needs this name for a file.
  mkdirSync(join(node.allowed, '.slipway-original.tmp'));
  const directories = { config_dir: node.configDir, state_dir: node.stateDir, allowed_paths: [node.allowed] };
  const errors: string[] = [];
  removeDeliveredCredentials(readJournal(node.stateDir), directories, (error) => errors.push(String(error)));
  expect(errors).toEqual([expect.stringMatching(/cannot restore the original of .*sudoers/)]);
  expect(node.tree().password).toBeUndefined();
  expect(node.tree().sudoers).toMatch(/new$/);
});

test("a helper's private file that was rolled back does not stay listed", async () => {
  const node = new Machine().own('sudoers', 0o440);
  await node.apply({}, fromHelper);
  node.hooks = { activate: 'false', rollback: 'true' };
  expect(await node.apply({ sudoers: { mode: 0o440 } }, fromHelper)).toContain('exited with code 1');
  node.hooks = {};
  await node.apply({ other: {} }, fromHelper);
  expect(readJournal(node.stateDir).private_paths).toBeUndefined();
});
