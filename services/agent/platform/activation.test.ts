import { existsSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LinuxAgentBench } from '../../../test/support/harnesses/linux-agent-harness.js';
import { mayMount, SmallDisk } from '../../../test/support/small-disk.js';
import { resetState } from '../control/state-dir.js';

const wait = { timeout: 30_000 };
const trace = (bench: LinuxAgentBench) => readFileSync(join(bench.root, 'trace'), 'utf8').trim().split('\n');

/** Commits a file, starts to activate it, and stops the agent while hooks.activate is running. */
async function interruptActivation(bench: LinuxAgentBench, ending = 'exit 0'): Promise<void> {
  bench.write('a', 'old');
  bench.hooks = { activate: `echo activate >> "$ROOT/trace"; sleep 2; ${ending}` };
  await bench.configure({ files: [bench.file('a')] });
  const booting = bench.boot();
  await expect.poll(() => existsSync(join(bench.root, 'trace')), { interval: 5, ...wait }).toBe(true);
  bench.stopping.abort(new Error('stopping'));
  await expect(booting).rejects.toThrow('stopping');
}

test('installs the files, runs activate once, and retries check until it passes', wait, async () => {
  const bench = new LinuxAgentBench();
  bench.hooks = {
    activate: 'echo "activate $(cat "$APP/a") $SLIPWAY_IDENTITY" >> "$ROOT/trace"',
    check: 'echo check >> "$ROOT/trace"; [ "$(grep -c check "$ROOT/trace")" -ge 2 ]',
  };
  expect(await bench.provision({ files: [bench.file('a')] })).toBe(true);
  expect(await bench.boot()).toBe(false);
  expect(trace(bench)).toEqual(['activate new web-1.example.net', 'check', 'check']);
});

test('removes the files that it created once they are no longer delivered, and no others', async () => {
  const bench = new LinuxAgentBench();
  bench.write('existed', 'old');
  bench.write('foreign', 'old');
  const files = [bench.file('existed'), bench.file('created'), bench.file('kept')];
  await bench.provision({ files });
  await bench.provision({ files });
  await bench.provision({ files: [bench.file('kept', 'newer')] });
  expect(readdirSync(bench.allowed).sort()).toEqual(['existed', 'foreign', 'kept']);
});

test('installs 1,000 files with 16 MiB of content', { timeout: 120_000 }, async () => {
  const bench = new LinuxAgentBench();
  const files = Array.from({ length: 999 }, (_, n) => bench.file(`${n % 10}/${n}`, 'x'));
  expect(await bench.provision({ files: [...files, bench.file('big', 'y'.repeat(2 ** 24 - 999))] })).toBe(
    true,
  );
  expect([bench.read('8/998'), bench.read('big').length]).toEqual(['x', 2 ** 24 - 999]);
});

describe('a rollback', wait, () => {
  async function configured(bench: LinuxAgentBench) {
    bench.write('existed', 'old', 0o640);
    await bench.provision({ configurationJson: '{"v":"1"}', files: [bench.file('obsolete', 'first')] });
    const files = [bench.file('existed', 'new', { mode: 0o600 }), bench.file('sub/dir/created')];
    return { before: bench.snapshot(), next: { configurationJson: '{"v":"2"}', files } };
  }

  test.each([
    [
      'activate fails',
      { activate: 'echo cause > /dev/stderr; exit 3' },
      /^hooks.activate exited with code 3\ncause$/,
    ],
    ['activate is not found', { activate: 'no-such-command' }, /code 127\n.*no-such-command/],
    ['activate hangs', { activate: 'trap "" TERM; sleep 60', timeout: 300 }, /^hooks.activate timed out/],
    ['check hangs', { check: 'sleep 60', timeout: 300 }, /^hooks.check timed out/],
    [
      'check never passes',
      { activate: 'echo cause', check: 'echo down; false', timeout: 3_000 },
      /^hooks.check .*\ndown\n.*\ncause$/,
    ],
  ])('restores files, modes and directories if %s', async (_name, hooks, message) => {
    const bench = new LinuxAgentBench();
    const { before, next } = await configured(bench);
    bench.hooks = hooks;
    expect(await bench.provision(next)).toBe(false);
    expect(bench.snapshot()).toEqual(before);
    expect(await bench.failure()).toMatch(message);
  });

  test.runIf(mayMount)('works if the target and the state are on different file systems', async () => {
    const bench = new LinuxAgentBench();
    SmallDisk.mount(bench.allowed, '1m');
    const { before, next } = await configured(bench);
    bench.hooks = { activate: 'false' };
    expect(await bench.provision(next)).toBe(false);
    expect(bench.snapshot()).toEqual(before);
  });

  test.runIf(mayMount)('follows if the disk fills up between Configure and Restart', async () => {
    const bench = new LinuxAgentBench();
    const disk = SmallDisk.mount(bench.allowed, '1m');
    const { next } = await configured(bench);
    await bench.configure(next);
    disk.fill();
    const before = bench.snapshot();
    expect(await bench.boot()).toBe(true);
    expect(bench.snapshot()).toEqual(before);
    expect(await bench.failure()).toMatch(/^cannot install the files: ENOSPC/);
  });

  test('keeps the key that the restored files depend on', async () => {
    const bench = new LinuxAgentBench();
    const provisionWithNewKey = async () => {
      await bench.boot();
      await bench.agent.generateEd25519Key(bench.newCall(), Buffer.alloc(32));
      await bench.provision({ configurationJson: '{"a":"1"}' });
    };
    await provisionWithNewKey();
    const before = bench.snapshot();
    await bench.agent.reprovision(bench.newCall());
    bench.hooks = { activate: 'false' };
    await provisionWithNewKey();
    expect(bench.snapshot()).toEqual(before);
  });

  test('runs the rollback hook once, on the restored files', async () => {
    const bench = new LinuxAgentBench();
    const { next } = await configured(bench);
    bench.hooks = { activate: 'false', rollback: 'cat "$APP/existed" >> "$ROOT/trace"' };
    await bench.provision(next);
    await bench.boot();
    expect(trace(bench)).toEqual(['old']);
  });

  test('activates the restored files again if there is no rollback hook and they worked before', async () => {
    const bench = new LinuxAgentBench();
    bench.hooks = { activate: 'cat "$APP/a" >> "$ROOT/trace"; grep -q good "$APP/a"' };
    for (const content of ['bad', 'good', 'worse'])
      await bench.provision({ files: [bench.file('a', `${content}\n`)] });
    expect(trace(bench)).toEqual(['bad', 'good', 'worse', 'good']);
  });

  test.runIf(mayMount)('runs even if the hook has filled the disk of the state', async () => {
    const bench = new LinuxAgentBench();
    SmallDisk.mount(bench.stateDir, '256k');
    const { before, next } = await configured(bench);
    bench.hooks = { activate: 'cat /dev/zero > "$ROOT/state/filler"', rollback: 'true' };
    await bench.provision(next).catch(() => {});
    expect(bench.snapshot()).toEqual(before);
    rmSync(join(bench.stateDir, 'filler'));
    expect(await bench.boot()).toBe(true);
    expect(await bench.failure()).toBeDefined();
  });

  test('is reported until the next configuration is committed', async () => {
    const bench = new LinuxAgentBench();
    bench.hooks = { activate: 'grep -q good "$APP/a"' };
    await bench.provision({ files: [bench.file('a', 'bad')] });
    await bench.boot();
    expect(await bench.failure()).toBeDefined();
    expect(await bench.provision({ files: [bench.file('a', 'good')] })).toBe(true);
    expect(await bench.failure()).toBeUndefined();
  });

  test('reports the end of a flood of output, within the limit of a report', async () => {
    const bench = new LinuxAgentBench();
    bench.hooks = { activate: "yes \u00e9\u00e9 | head -c 20000000; printf '\\377\\377 the cause'; false" };
    await bench.provision({ files: [bench.file('a')] });
    const failure = (await bench.failure()) ?? '';
    expect(failure).toMatch(/the cause$/);
    expect(Buffer.byteLength(failure)).toBeLessThanOrEqual(2_048);
  });

  test('does not follow a directory that was replaced by a link, and keeps the backup', async () => {
    const bench = new LinuxAgentBench();
    bench.write('dir/a', 'old');
    bench.write('../outside/a', 'precious');
    bench.hooks = { activate: 'rm -r "$APP/dir"; ln -s ../outside "$APP/dir"; false' };
    expect(await bench.provision({ files: [bench.file('dir/a')] })).toBe(false);
    expect(bench.read('../outside/a')).toBe('precious');
    expect(await bench.failure()).toMatch(/^rollback incomplete/);
    const backup =
      readdirSync(join(bench.stateDir, 'state')).find((name) => name.startsWith('backup-')) ?? '';
    expect(readFileSync(join(bench.stateDir, 'state', backup, '0'), 'utf8')).toBe('old');
  });
});

test('a link that appears between Configure and Restart fails the activation', async () => {
  const bench = new LinuxAgentBench();
  bench.write('dir/a', 'old');
  await bench.configure({ files: [bench.file('dir/a')] });
  renameSync(join(bench.allowed, 'dir'), join(bench.etc, 'outside'));
  symlinkSync('../outside', join(bench.allowed, 'dir'));
  expect(await bench.boot()).toBe(true);
  expect(bench.read('../outside/a')).toBe('old');
  expect(await bench.failure()).toMatch(/outside config_dir and allowed_paths/);
});

test('a hook may leave a daemon running', async () => {
  const bench = new LinuxAgentBench();
  bench.hooks = { activate: 'sleep 60 & echo $! > "$ROOT/trace"' };
  expect(await bench.provision({ files: [bench.file('a')] })).toBe(true);
  expect(process.kill(Number(trace(bench)[0]))).toBe(true);
});

describe('after a reboot or a restart during activate', wait, () => {
  test.each([
    ['true', false, 'new'],
    ['false', true, 'old'],
  ])('activate is not repeated, and a check of %s decides', async (check, provisioning, content) => {
    const bench = new LinuxAgentBench();
    await interruptActivation(bench, 'kill $$');
    bench.hooks = { ...bench.hooks, check: `echo check >> "$ROOT/trace"; ${check}`, timeout: 1_000 };
    expect(await bench.boot()).toBe(provisioning);
    expect(trace(bench)).toEqual(['activate', 'check']);
    expect(bench.read('a')).toBe(content);
  });

  test('a hook that fails while the agent is down still causes a rollback', async () => {
    const bench = new LinuxAgentBench();
    await interruptActivation(bench, 'echo cause; exit 3');
    expect(await bench.boot()).toBe(true);
    expect(await bench.failure()).toBe('hooks.activate exited with code 3\ncause');
    expect([bench.read('a'), trace(bench)]).toEqual(['old', ['activate']]);
  });

  test('a reset restores the files', async () => {
    const bench = new LinuxAgentBench();
    await interruptActivation(bench);
    await resetState(bench.stateDir);
    expect(await bench.boot()).toBe(true);
    expect(bench.read('a')).toBe('old');
  });
});

test('a configuration that enables provisioning is never activated', async () => {
  const bench = new LinuxAgentBench();
  const configurationJson = '{"plugin.choria.server.provision":"true"}';
  expect(await bench.provision({ configurationJson, files: [bench.file('a')] })).toBe(false);
  expect(Object.keys(bench.snapshot())).toEqual(['app']);
});

describe('an upgrade', () => {
  test('passes repository and version in the environment, as text', async () => {
    const bench = new LinuxAgentBench();
    bench.hooks = {
      upgrade: 'printf "%s\\n" "$SLIPWAY_UPGRADE_REPOSITORY" "$SLIPWAY_UPGRADE_VERSION" > "$ROOT/trace"',
    };
    const release = { repository: 'https://r/$(touch "$APP/x")', version: `2.0'; touch "$APP/x" #` };
    await bench.boot();
    await bench.agent.updateRelease(bench.newCall(), release);
    await bench.boot();
    expect(trace(bench)).toEqual([release.repository, release.version]);
    expect(readdirSync(bench.allowed)).toEqual([]);
    expect(bench.agent.identify()).toMatchObject({ version: release.version, upgradable: true });
  });

  test('is not offered without the hook', async () => {
    const bench = new LinuxAgentBench();
    await bench.boot();
    expect(bench.agent.identify().upgradable).toBe(false);
  });
});
