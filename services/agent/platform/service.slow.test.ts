import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { resetState } from '../control/state-dir.ts';
import { stateEntries } from '../control/state-entries.ts';
import { readJournal } from './journal.ts';

const wait = { timeout: 30_000 };
type Endings = Readonly<Record<string, string | undefined>>;

/** Has the services a, b and c, each with a directory of its name, and hooks that append to a trace. */
class Node extends LinuxAgentHarness {
  readonly #trace = join(this.root, 'trace');

  /** @param endings shell code to run after a hook such as `b.check` is traced, or undefined to omit the hook */
  constructor(endings: Endings = {}) {
    super();
    this.setHooks(endings);
  }

  setHooks(endings: Endings): void {
    const hooksOf = (owner: string) =>
      Object.fromEntries(
        ['activate', 'check', 'rollback', 'deactivate'].flatMap((hook) => {
          const name = `${owner}.${hook}`;
          const isOmitted = name in endings && endings[name] === undefined;
          return isOmitted ? [] : [[hook, `echo ${name} >>"$ROOT/trace"; ${endings[name] ?? ''}`]];
        }),
      );
    this.hooks = hooksOf('node');
    this.services = Object.fromEntries(
      ['a', 'b', 'c'].map((name) => [name, { paths: [join(this.allowed, name)], ...hooksOf(name) }]),
    );
  }

  files(content = 'new') {
    return { files: ['c/f', 'b/f', 'a/f'].map((path) => this.file(path, content)) };
  }

  /** Returns the hooks that ran since the last call. */
  takeTrace(): string {
    const text = this.#read();
    rmSync(this.#trace, { force: true });
    return text.trim().replaceAll('\n', ' ');
  }

  /** Boots, and stops the agent as soon as the hook has started. */
  async interruptAt(hook: string): Promise<void> {
    const booting = this.boot();
    await expect.poll(() => this.#read(), { interval: 5, ...wait }).toContain(hook);
    this.stopping.abort(new Error('stopping'));
    await expect(booting).rejects.toThrow('stopping');
  }

  #read(): string {
    return existsSync(this.#trace) ? readFileSync(this.#trace, 'utf8') : '';
  }
}

const allHooks =
  'node.activate a.activate a.check b.activate b.check c.activate c.check a.check b.check node.check';

test('services run in the order of the settings, and are checked again after the last other hook', async () => {
  const node = new Node();
  expect(await node.provision(node.files())).toBe(true);
  expect(node.takeTrace()).toBe(allHooks);
  const own = stateEntries(node.stateDir).map((path) => basename(path));
  expect(own).toEqual(expect.arrayContaining([...readdirSync(node.stateDir), 'service-b.check.log']));
});

test.each<[string, (node: Node) => ReturnType<Node['file']>[], boolean]>([
  ['nothing', (node) => [node.file('b/f')], false],
  ['a directory with a longer name', (node) => [node.file('b/f'), node.file('bb/f')], false],
  ['the content', (node) => [node.file('b/f', 'newer')], true],
  ['the mode', (node) => [node.file('b/f', 'new', { mode: 0o600 })], true],
  ['a new file', (node) => [node.file('b/f'), node.file('b/sub/g')], true],
  ['a removed file', () => [], true],
])('a change of %s decides whether a service runs', async (_name, files, runs) => {
  const node = new Node();
  await node.provision({ files: [node.file('a/f'), node.file('b/f')] });
  node.takeTrace();
  expect(await node.provision({ files: [node.file('a/f'), ...files(node)] })).toBe(true);
  expect(node.takeTrace()).toBe(`node.activate ${runs ? 'b.activate b.check ' : ''}node.check`);
});

test.runIf(process.geteuid?.() === 0)('a new owner is a change', async () => {
  const node = new Node();
  node.write('b/f', 'new');
  await node.provision({ files: [node.file('b/f', 'new', { owner: 'nobody' })] });
  expect(node.takeTrace()).toContain('b.activate');
});

test('paths are allowed, may be links, and may overlap', async () => {
  const node = new Node();
  const outside = join(node.etc, 'outside');
  mkdirSync(outside);
  symlinkSync(outside, join(node.etc, 'link'));
  node.services = {
    a: { ...node.services.a, paths: [join(node.etc, 'link')] },
    b: { ...node.services.b, paths: [join(outside, 'inner')] },
  };
  expect(await node.provision({ files: [node.file('../outside/inner/f')] })).toBe(true);
  expect(node.takeTrace()).toBe('node.activate a.activate a.check b.activate b.check a.check node.check');
});

describe('a failure', wait, () => {
  test.each([
    ['node.activate', 'hooks.activate', 'node.rollback'],
    ['b.activate', 'services.b.activate', 'node.rollback a.rollback b.rollback'],
    ['a.check', 'services.a.check', 'node.rollback a.rollback'],
    ['node.check', 'hooks.check', 'node.rollback a.rollback b.rollback c.rollback'],
  ])('of %s rolls back the services that had started', async (hook, setting, rollbacks) => {
    const node = new Node({ [hook]: 'echo cause; exit 3' });
    node.hooks = { ...node.hooks, timeout: 1_000 };
    expect(await node.provision(node.files())).toBe(false);
    expect(node.takeTrace()).toBe(`${allHooks.split(hook)[0]}${hook} ${rollbacks}`);
    expect(await node.failure()).toMatch(new RegExp(`^${setting} .*code 3\ncause`));
    expect(readdirSync(node.allowed)).toEqual([]);
  });

  test('of one rollback hook is reported, and does not stop the others', async () => {
    const node = new Node({ 'b.activate': 'false', 'a.rollback': 'false' });
    await node.provision(node.files());
    expect(node.takeTrace()).toMatch(/a.rollback b.rollback$/);
    expect(await node.failure()).toMatch(/^rollback failed: services.a.rollback .*services.b.activate/s);
  });

  test('stops a service without a rollback hook only if Slipway created its files and directories', async () => {
    const node = new Node();
    await node.provision({ files: [node.file('a/f', 'old')] });
    node.write('c/other', 'own');
    const withoutRollback = { 'a.rollback': undefined, 'b.rollback': undefined, 'c.rollback': undefined };
    node.setHooks({ ...withoutRollback, 'c.activate': 'test ! -e $APP/c/f' });
    await node.provision(node.files());
    expect(node.takeTrace().split(' node.rollback ')[1]).toBe(
      'b.deactivate a.activate c.activate a.check c.check node.check',
    );
  });

  test("reloads a service whose hook had not started if it had a file before, because another's hook can restart it", async () => {
    const node = new Node();
    await node.provision({ files: [node.file('b/f', 'old')] });
    node.write('c/other', 'own');
    node.setHooks({ 'a.activate': 'false' });
    await node.provision(node.files());
    expect(node.takeTrace().split(' node.rollback ')[1]).toBe('a.rollback b.activate b.check node.check');
  });

  test('of a rollback makes the next provisioning run the hooks of that service, although its files are unchanged', async () => {
    const node = new Node();
    await node.provision(node.files('old'));
    node.setHooks({ 'a.activate': 'false', 'a.rollback': 'false' });
    await node.provision(node.files());
    node.setHooks({});
    node.takeTrace();
    await node.provision(node.files('old'));
    expect(node.takeTrace()).toBe('node.activate a.activate a.check node.check');
    expect(readJournal(node.stateDir).unstopped_services).toEqual([]);
  });
});

describe('after a restart', wait, () => {
  test('the activation resumes, and repeats only checks', async () => {
    const node = new Node({ 'b.activate': 'sleep 1' });
    await node.configure(node.files());
    await node.interruptAt('b.activate');
    node.takeTrace();
    expect(await node.boot()).toBe(false);
    expect(node.takeTrace()).toBe('a.check b.check c.activate c.check a.check b.check node.check');
  });

  test.each([
    ['a hook that failed meanwhile', 'exit 3', async () => {}],
    ['a reset', 'true', resetState],
  ])('%s rolls back the services that had started', async (_name, ending, act) => {
    const node = new Node({ 'b.activate': `sleep 1; ${ending}` });
    await node.configure(node.files());
    await node.interruptAt('b.activate');
    node.takeTrace();
    await act(node.stateDir);
    expect(await node.boot()).toBe(true);
    expect(node.takeTrace()).toMatch(/^(a.check )?node.rollback a.rollback b.rollback$/);
  });

  test('the rollback resumes, and the checks follow its last hook', async () => {
    const node = new Node();
    await node.provision(node.files('old'));
    node.setHooks({ 'c.activate': 'false', 'b.rollback': 'sleep 1' });
    await node.configure(node.files());
    await node.interruptAt('b.rollback');
    node.takeTrace();
    expect(await node.boot()).toBe(true);
    expect([node.takeTrace(), await node.rollbackFailed()]).toEqual([
      'c.rollback a.check b.check c.check node.check',
      false,
    ]);
  });

  test('a killed hook is not repeated, and is reported although its check passes', async () => {
    const node = new Node({ 'b.activate': 'sleep 1; kill $$' });
    await node.configure(node.files());
    await node.interruptAt('b.activate');
    node.takeTrace();
    expect(await node.boot()).toBe(false);
    expect(node.takeTrace()).not.toContain('b.activate');
    expect(readJournal(node.stateDir).unstopped_services).toMatchObject([
      { name: 'b', problem: 'UNVERIFIED' },
    ]);
  });

  test('under another name, a service that lost a credential starts again, and earlier problems end', async () => {
    const node = new Node({ 'b.activate': 'false', 'b.rollback': 'false' });
    await node.provision({ files: [node.file('a/key', 'secret', { mode: 0o600 }), node.file('a/f')] });
    await node.provision({ files: [node.file('b/f')] });
    node.identity = 'web-2.example.net' as Identity;
    await node.boot();
    await node.boot();
    node.takeTrace();
    await node.provision({ files: [node.file('a/f')] });
    expect(node.takeTrace()).toBe('node.activate a.activate a.check node.check');
    expect(readJournal(node.stateDir).unstopped_services).toBeUndefined();
  });

  test('under another name, each service that lost a credential is stopped once', async () => {
    const node = new Node({ 'a.deactivate': 'sleep 1', 'c.deactivate': undefined });
    const key = (path: string) => node.file(path, 'secret', { mode: 0o600 });
    await node.provision({ files: [key('a/key'), node.file('b/f'), key('c/key')] });
    node.takeTrace();
    node.identity = 'web-2.example.net' as Identity;
    await node.interruptAt('a.deactivate');
    await node.boot();
    await node.boot();
    expect(node.takeTrace()).toBe('node.deactivate a.deactivate c.rollback');
  });
});

describe("a failing hook's output", () => {
  const secretIn = (node: Node, path: string) => ({
    paths: [join(node.allowed, path)],
    standardFiles: false,
  });
  const failing = 'echo planted; false';

  test.each([
    ['a.activate', false],
    ['node.activate', false],
    ['b.activate', true],
  ])('is reported for %s only if it cannot have the secret: %s', async (hook, isReported) => {
    const node = new Node({ [hook]: failing });
    await node.provision({ ...node.files(), secrets: secretIn(node, 'a/f') });
    expect(`${await node.failure()}${node.logged}`.includes('planted')).toBe(isReported);
    expect(stateEntries(node.stateDir).includes(join(node.stateDir, 'hook-failures.log'))).toBe(!isReported);
  });

  test.each([0, 5_000])(
    "stays on the node if it quotes another service's secret after %i spaces",
    async (spaces) => {
      const node = new Node();
      node.setHooks({ 'b.activate': `echo "error in line 2: $(tail -n 1 ${node.allowed}/a/f)"; false` });
      const files = [node.file('a/f', `{\n  password ${' '.repeat(spaces)}is-planted\n`), node.file('b/f')];
      await node.provision({ files, secrets: secretIn(node, 'a/f') });
      expect(await node.failure()).toMatch(/code 1\nThe output may contain a secret.*hook-failures.log$/);
    },
  );

  test('stays on the node until a configuration without the secret is active', async () => {
    const node = new Node();
    await node.provision({ ...node.files('1'), secrets: secretIn(node, 'a/f') });
    const fail = async () => {
      node.setHooks({ 'a.activate': failing, 'a.rollback': failing });
      await node.provision(node.files('2'));
      return await node.failure();
    };
    expect(`${await fail()}${await fail()}`).not.toContain('planted');
    // Each rollback repeats its hook after those of the other services.
    expect(readFileSync(join(node.stateDir, 'hook-failures.log'), 'utf8').match(/planted/g)).toHaveLength(6);
    node.setHooks({});
    await node.provision(node.files('3'));
    expect(await fail()).toContain('planted');
  });

  test('is reported again after a secret was rolled back', async () => {
    const node = new Node({ 'a.activate': failing });
    node.write('a/f', 'own');
    await node.provision({ ...node.files(), secrets: secretIn(node, 'a/f') });
    await node.provision(node.files());
    expect(await node.failure()).toContain('planted');
  });

  test('is deleted with the secret when the disk boots under another name', async () => {
    const node = new Node({ 'a.activate': 'echo planted' });
    await node.provision({ ...node.files(), secrets: secretIn(node, 'a/f') });
    node.identity = 'clone' as Identity;
    await node.boot();
    expect(
      [join(node.allowed, 'a/f'), join(node.stateDir, 'service-a.activate.log')].filter(existsSync),
    ).toEqual([]);
  });

  test("is deleted on a rename, and the machine's own file takes the place of the secret", async () => {
    const node = new Node();
    node.write('a/f', 'own');
    const path = join(node.allowed, 'a/f');
    const { mode } = statSync(path);
    const files = [node.file('a/f', 'planted', { mode: 0o600 })];
    await node.provision({ files, keepOriginals: true, secrets: secretIn(node, 'a/f') });
    node.identity = 'clone' as Identity;
    await node.boot();
    expect([readFileSync(path, 'utf8'), statSync(path).mode]).toEqual(['own', mode]);
    node.write('a/f', 'edited');
    node.identity = 'second-clone' as Identity;
    await node.boot();
    expect(readFileSync(path, 'utf8')).toBe('edited');
  });

  test("is deleted on a rename, which does not bring back the machine's own private key", async () => {
    const node = new Node();
    node.write('a/f', '-----BEGIN PRIVATE KEY-----');
    await node.provision({ ...node.files(), keepOriginals: true, secrets: secretIn(node, 'a/f') });
    node.identity = 'clone' as Identity;
    await node.boot();
    expect(existsSync(join(node.allowed, 'a/f'))).toBe(false);
  });

  test('stays on the node if it has the end of a private key', async () => {
    const node = new Node({ 'b.activate': 'echo planted; echo -----END RSA PRIVATE KEY-----; false' });
    await node.provision(node.files());
    expect(await node.failure()).toMatch(/code 1\nThe output may contain a secret.*hook-failures.log$/);
  });

  test("is reported if a profile's file only has the name of the settings file", async () => {
    const node = new Node({ 'b.activate': failing });
    const files = [node.file('b/server.conf')];
    await node.provision({ files, configurationJson: '{}', secrets: { paths: [], standardFiles: true } });
    expect(await node.failure()).toContain('planted');
  });

  test('stays on the node if a setting holds a secret', async () => {
    const node = new Node({ 'b.activate': failing });
    await node.provision({
      ...node.files(),
      configurationJson: '{"a":"b"}',
      secrets: { paths: [], standardFiles: true },
    });
    expect(await node.failure()).toMatch(/code 1\nThe output may contain a secret.*hook-failures.log$/);
  });
});
