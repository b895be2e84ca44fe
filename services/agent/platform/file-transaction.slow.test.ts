import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { mayMount, SmallDisk } from '../../../test/support/small-disk.ts';

const isRoot = process.geteuid?.() === 0;
const hasTools = spawnSync('sh', ['-c', 'command -v setfacl && command -v setfattr']).status === 0;
if (!hasTools) process.stderr.write('skipping the ACL tests: install the packages acl and attr\n');

const metadataLost = 'a file could not keep all its permissions and attributes';
const refusal = (description: RegExp) => ({
  refusal: { reason: 'ARGUMENT_INVALID', violations: [{ description: expect.stringMatching(description) }] },
});

/** Runs a script in the allowed directory. */
function shell(harness: LinuxAgentHarness, script: string): string {
  return execFileSync('sh', ['-ec', script], { cwd: harness.allowed, encoding: 'utf8' }).trim();
}

function directory(path: string, changes = {}) {
  return { path, mode: undefined, owner: '', group: '', ...changes };
}

function backupsOf(harness: LinuxAgentHarness): string[] {
  return readdirSync(join(harness.stateDir, 'state')).filter((name) => name.startsWith('backup'));
}

describe.runIf(hasTools)('a replaced file', () => {
  const attributes = 'getfacl -n key; getfattr -d key';
  function withKey(): LinuxAgentHarness {
    const harness = new LinuxAgentHarness();
    harness.write('key', 'old', 0o600);
    shell(harness, 'setfacl -m u:4002:r key; setfattr -n user.origin -v site key');
    return harness;
  }

  test('keeps its ACL and extended attributes', async () => {
    const harness = withKey();
    const before = shell(harness, attributes);
    await harness.provision({ files: [harness.file('key')] });
    expect([harness.read('key'), shell(harness, attributes), harness.logged]).toEqual(['new', before, []]);
  });

  test('gets a new mode as chmod would apply it', async () => {
    const [harness, reference] = [withKey(), withKey()];
    await harness.provision({ files: [harness.file('key', 'new', { mode: 0o440 })] });
    expect(shell(harness, attributes)).toBe(shell(reference, `chmod 440 key; ${attributes}`));
  });

  test.for([
    ['raises the mask', 'chmod 600 key', ''],
    ['grants access to another group', 'true', '4003'],
  ] as const)('gets exactly a mode that %s, with a warning', async ([, script, group], { skip }) => {
    if (group !== '' && !isRoot) skip();
    const harness = withKey();
    shell(harness, script);
    await harness.provision({ files: [harness.file('key', 'new', { mode: 0o640, group })] });
    expect(shell(harness, 'getfacl -cn key')).toBe('user::rw-\ngroup::r--\nother::---');
    expect(harness.logged).toEqual([metadataLost]);
  });

  test("does not gain its directory's default ACL", async () => {
    const harness = new LinuxAgentHarness();
    harness.write('key', 'old', 0o640);
    shell(harness, 'setfacl -d -m u:4002:r .');
    await harness.provision({ files: [harness.file('key')] });
    expect(shell(harness, 'getfacl -ne key')).not.toMatch(/user:4002:r--\s+#effective:r/);
  });

  test('loses its group permissions, with a warning, if the ACL cannot be copied', async () => {
    const harness = withKey();
    vi.stubEnv('PATH', '/nonexistent');
    onTestFinished(() => void vi.unstubAllEnvs());
    await harness.provision({ files: [harness.file('key')] });
    expect(statSync(join(harness.allowed, 'key')).mode & 0o777).toBe(0o600);
    expect(harness.logged).toEqual([metadataLost]);
  });

  test.runIf(isRoot)('does not pass its capabilities on to the new content', async () => {
    const harness = withKey();
    shell(harness, 'setfattr -n security.capability -v 0sAQAAAgAgAAAAAAAAAAAAAAAAAAA= key');
    await harness.provision({ files: [harness.file('key')] });
    expect(shell(harness, 'getfattr -m - key')).not.toContain('capability');
  });

  test.for([false, true])(
    'is back with all its metadata for the rollback hook (copied: %s)',
    async (isCopied, { skip }) => {
      if (isCopied && !mayMount) skip();
      const harness = new LinuxAgentHarness();
      if (isCopied) SmallDisk.mount(harness.allowed, '1m');
      harness.write('key', 'old', 0o600);
      // Only recent kernels have user attributes on tmpfs.
      shell(
        harness,
        `setfacl -m u:4002:r key; setfattr -n ${isCopied ? 'trusted' : 'user'}.origin -v site key`,
      );
      const report = 'stat -c "%a %u %g %h %y" key; getfacl -n key; getfattr -d -m - key';
      const before = shell(harness, report);
      harness.hooks = { activate: 'false', rollback: `cd "$APP"; (${report}) > "$ROOT/seen"` };
      await harness.provision({ files: [harness.file('key', 'new', { mode: 0o644 })] });
      expect(readFileSync(join(harness.root, 'seen'), 'utf8').trim()).toBe(before);
    },
  );
});

test('a mode that is narrowed between Configure and Restart stays narrow', async () => {
  const harness = new LinuxAgentHarness();
  harness.write('key', 'old');
  await harness.configure({ files: [harness.file('key')] });
  chmodSync(join(harness.allowed, 'key'), 0o600);
  await harness.boot();
  expect(statSync(join(harness.allowed, 'key')).mode & 0o777).toBe(0o600);
});

describe.runIf(isRoot)('in a shared directory', () => {
  test.each([0o1777, 0o777, 0o2775])("with mode %o, another user's file passes nothing on", async (mode) => {
    const harness = new LinuxAgentHarness();
    chmodSync(harness.allowed, mode);
    shell(harness, 'touch a b; chmod 666 a b; chown 4001:4001 a b');
    await harness.provision({ files: [harness.file('a', 'x', { mode: 0o640 }), harness.file('b')] });
    expect(shell(harness, 'stat -c "%a %u %g" a b')).toBe('640 0 0\n644 0 0');
    expect(harness.logged).toEqual([metadataLost, metadataLost]);
  });

  test("another user's directory is refused unless the configuration names that owner", async () => {
    const harness = new LinuxAgentHarness();
    shell(harness, 'chmod 1777 .; mkdir sub; touch sub/key; chown -R 4001 sub');
    const files = [harness.file('sub/key')];
    await expect(harness.configure({ files })).rejects.toMatchObject(refusal(/sub belongs to user 4001/));
    const directories = [directory(join(harness.allowed, 'sub'), { owner: '4001' })];
    expect(await harness.provision({ files, directories })).toBe(true);
  });

  test("another user's directory above the allowed ones is the administrator's choice", async () => {
    const harness = new LinuxAgentHarness();
    expect(statSync(dirname(harness.root)).mode & 0o002).toBe(0o002);
    chownSync(harness.root, 4001, 4001);
    expect(await harness.provision({ files: [harness.file('key')] })).toBe(true);
  });
});

describe.runIf(mayMount)('a file that cannot be replaced', () => {
  const obstacles = [
    ['mount point', 'mount --bind source "a b"', 'umount "a b"'],
    ['immutable', 'chattr +i "a b"', 'chattr -i "a b"'],
    ['append-only', 'chattr +a "a b"', 'chattr -a "a b"'],
  ] as const;
  function obstruct(harness: LinuxAgentHarness, script: string, undo: string): boolean {
    harness.write('source', 'old');
    if (spawnSync('sh', ['-c', script], { cwd: harness.allowed }).status !== 0) return false;
    onTestFinished(() => void shell(harness, undo));
    return true;
  }

  test.for(obstacles)('is refused, also for removal: %s', async ([cause, script, undo], { skip }) => {
    const harness = new LinuxAgentHarness();
    await harness.provision({ files: [harness.file('a b')] });
    if (!obstruct(harness, script, undo)) skip();
    for (const name of ['a b', 'other']) {
      await expect(harness.configure({ files: [harness.file(name)] })).rejects.toMatchObject(
        refusal(new RegExp(`a b is .*${cause}`)),
      );
    }
  });

  test('is not reported as unrestored if it is the same as before', async ({ skip }) => {
    const harness = new LinuxAgentHarness();
    harness.write('a b', 'old');
    if (!obstruct(harness, 'chattr -i "a b"', 'chattr -i "a b"')) skip();
    harness.hooks = { activate: 'chattr +i "$APP/a b"; false' };
    await harness.provision({ files: [harness.file('a b', 'old')] });
    expect([await harness.failure(), backupsOf(harness)]).toEqual(['hooks.activate exited with code 1', []]);
  });

  test('fails cleanly if it is mounted between Configure and Restart', async () => {
    const harness = new LinuxAgentHarness();
    harness.write('a b', 'old');
    await harness.configure({ files: [harness.file('other'), harness.file('a b')] });
    obstruct(harness, obstacles[0][1], obstacles[0][2]);
    const before = harness.snapshot();
    expect(await harness.boot()).toBe(true);
    expect(await harness.failure()).toMatch(/^cannot install the files: .* mount point/);
    expect([harness.snapshot(), backupsOf(harness)]).toEqual([before, []]);
  });
});

test('an incomplete rollback keeps only the backups that it could not restore', async () => {
  const harness = new LinuxAgentHarness();
  for (const path of ['key', 'dir/a']) harness.write(path, 'old');
  harness.hooks = { activate: 'rm -r "$APP/dir"; false' };
  await harness.provision({ files: [harness.file('key'), harness.file('dir/a')] });
  expect(backupsOf(harness).map((name) => readdirSync(join(harness.stateDir, 'state', name)))).toEqual([
    ['1'],
  ]);
  expect(await harness.rollbackFailed()).toBe(true);
});

describe("Slipway's own", () => {
  test.each([
    ['file becomes a directory', 'site', 'site/sub/main.conf'],
    ['directory becomes a file', 'site/sub/main.conf', 'site'],
  ])('%s, and a rollback reverses that', async (_name, first, second) => {
    const harness = new LinuxAgentHarness();
    await harness.provision({ files: [harness.file(first, 'one')] });
    const before = harness.snapshot();
    harness.hooks = { activate: 'false', rollback: 'true' };
    expect(await harness.provision({ files: [harness.file(second, 'two')] })).toBe(false);
    expect([harness.snapshot(), await harness.rollbackFailed()]).toEqual([before, false]);
    harness.hooks = {};
    await harness.provision({ files: [harness.file(second, 'two')] });
    expect([harness.read(second), readdirSync(harness.allowed)]).toEqual(['two', ['site']]);
    await harness.provision({ files: [harness.file(first, 'one')] });
    expect(harness.snapshot()).toEqual(before);
  });

  test('file is restored even if a hook has written to the directory that replaced it', async () => {
    const harness = new LinuxAgentHarness();
    await harness.provision({ files: [harness.file('site', 'one')] });
    harness.hooks = { activate: 'echo precious > "$APP/site/data"; false', rollback: 'true' };
    await harness.provision({ files: [harness.file('site/main.conf')] });
    expect([harness.read('site'), await harness.rollbackFailed()]).toEqual(['one', false]);
    expect(shell(harness, 'cat .slipway-*.new/data')).toBe('precious');
  });

  test('directory does not become a file if it holds anything else', async () => {
    const harness = new LinuxAgentHarness();
    await harness.provision({ files: [harness.file('site/main.conf')] });
    harness.write('site/data', 'precious');
    await expect(harness.configure({ files: [harness.file('site')] })).rejects.toMatchObject(
      refusal(/not a regular file/),
    );
  });

  test('directory becomes a file if the journal does not list directories', async () => {
    const harness = new LinuxAgentHarness();
    harness.write('site/main.conf', 'old');
    const journal = { format: 1, created: [join(harness.allowed, 'site/main.conf')] };
    writeFileSync(join(harness.stateDir, 'activation.json'), JSON.stringify(journal));
    expect(await harness.provision({ files: [harness.file('site')] })).toBe(true);
  });
});

describe('a declared directory', () => {
  test.runIf(isRoot)('is created or adjusted, and a rollback reverses both', async () => {
    const harness = new LinuxAgentHarness();
    mkdirSync(join(harness.allowed, 'existing'), 0o755);
    chownSync(join(harness.allowed, 'existing'), 7, 8);
    const configuration = {
      files: [harness.file('new/private/key')],
      directories: [
        directory(`${harness.allowed}/new/private/`, { mode: 0o2750, owner: '4001', group: '4002' }),
        directory(`${harness.allowed}/existing`, { mode: 0o700, owner: 'root' }),
        directory(`${harness.allowed}/empty`),
      ],
    };
    const before = harness.snapshot();
    harness.hooks = { activate: 'false' };
    await harness.provision(configuration);
    expect(harness.snapshot()).toEqual(before);
    harness.hooks = {};
    await harness.provision(configuration);
    expect(
      shell(harness, 'stat -c "%a %u %g" new new/private new/private/key existing empty').split('\n'),
    ).toEqual(['755 0 0', '2750 4001 4002', '644 0 4002', '700 0 8', '755 0 0']);
  });

  test.each([
    ['../passwd.d', /must not contain/],
    ['/outside', /outside config_dir/],
    ['a', /written twice/],
    ['a/b', /both a file and the directory/],
  ])('%s is refused', async (path, description) => {
    const harness = new LinuxAgentHarness();
    const configuration = { files: [harness.file('', 'x', { path: 'a' })], directories: [directory(path)] };
    await expect(harness.configure(configuration)).rejects.toMatchObject(refusal(description));
  });
});
