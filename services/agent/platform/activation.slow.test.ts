import { existsSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { mayMount, SmallDisk } from '../../../test/support/small-disk.ts';
import { resetState } from '../control/state-dir.ts';

const wait = { timeout: 30_000 };
const trace = (harness: LinuxAgentHarness) =>
  readFileSync(join(harness.root, 'trace'), 'utf8').trim().split('\n');

/** Commits a file, starts to activate it, and stops the agent while hooks.activate is running. */
async function interruptActivation(harness: LinuxAgentHarness, ending = 'exit 0'): Promise<void> {
  harness.write('a', 'old');
  harness.hooks = { activate: `echo activate >> "$ROOT/trace"; sleep 2; ${ending}` };
  await harness.configure({ files: [harness.file('a')] });
  const booting = harness.boot();
  await expect.poll(() => existsSync(join(harness.root, 'trace')), { interval: 5, ...wait }).toBe(true);
  harness.stopping.abort(new Error('stopping'));
  await expect(booting).rejects.toThrow('stopping');
}

test('installs the files, runs activate once, and retries check until it passes', wait, async () => {
  const harness = new LinuxAgentHarness();
  harness.hooks = {
    activate: 'echo "activate $(cat "$APP/a") $SLIPWAY_IDENTITY" >> "$ROOT/trace"',
    check: 'echo check >> "$ROOT/trace"; [ "$(grep -c check "$ROOT/trace")" -ge 2 ]',
  };
  expect(await harness.provision({ files: [harness.file('a')] })).toBe(true);
  expect(await harness.boot()).toBe(false);
  expect(trace(harness)).toEqual(['activate new web-1.example.net', 'check', 'check']);
});

test('removes the files that it created once they are no longer delivered, and no others', async () => {
  const harness = new LinuxAgentHarness();
  harness.write('existed', 'old');
  harness.write('foreign', 'old');
  const files = [harness.file('existed'), harness.file('created'), harness.file('kept')];
  await harness.provision({ files });
  await harness.provision({ files });
  await harness.provision({ files: [harness.file('kept', 'newer')] });
  expect(readdirSync(harness.allowed).sort()).toEqual(['existed', 'foreign', 'kept']);
});

test('installs 1,000 files with 16 MiB of content', { timeout: 120_000 }, async () => {
  const harness = new LinuxAgentHarness();
  const files = Array.from({ length: 999 }, (_, n) => harness.file(`${n % 10}/${n}`, 'x'));
  expect(await harness.provision({ files: [...files, harness.file('big', 'y'.repeat(2 ** 24 - 999))] })).toBe(
    true,
  );
  expect([harness.read('8/998'), harness.read('big').length]).toEqual(['x', 2 ** 24 - 999]);
});

describe('a rollback', wait, () => {
  async function configured(harness: LinuxAgentHarness) {
    harness.write('existed', 'old', 0o640);
    await harness.provision({ configurationJson: '{"v":"1"}', files: [harness.file('obsolete', 'first')] });
    const files = [harness.file('existed', 'new', { mode: 0o644 }), harness.file('sub/dir/created')];
    return { before: harness.snapshot(), next: { configurationJson: '{"v":"2"}', files } };
  }

  test.each([
    [
      'activate fails',
      { activate: 'echo cause > /dev/stderr; exit 3' },
      /^hooks.activate exited with code 3\ncause$/,
    ],
    ['activate is not found', { activate: 'no-such-command' }, /code 127\n.*no-such-command/],
    ['activate hangs', { activate: 'trap "" TERM; sleep 60', timeout: 300 }, /^hooks.activate timed out/],
    [
      'check hangs',
      { check: 'grep -q old $APP/existed || sleep 60', timeout: 300 },
      /^hooks.check timed out/,
    ],
    [
      'check never passes',
      { activate: 'echo cause', check: 'echo down; grep -q old $APP/existed', timeout: 3_000 },
      /^hooks.check .*\ndown\n.*\ncause$/,
    ],
  ])('restores files, modes and directories if %s', async (_name, hooks, message) => {
    const harness = new LinuxAgentHarness();
    const { before, next } = await configured(harness);
    harness.hooks = { ...hooks, rollback: 'true' };
    expect(await harness.provision(next)).toBe(false);
    expect(harness.snapshot()).toEqual(before);
    expect(await harness.failure()).toMatch(message);
    expect(await harness.rollbackFailed()).toBe(false);
  });

  test.each([
    [
      'rollback',
      { rollback: 'yes down | head -n 999; exit 4' },
      /^rollback failed: hooks.rollback exited with code 4\n/,
    ],
    ['activate, run in its place,', {}, /^rollback failed: hooks.activate exited with code 3\n/],
  ])('is reported as failed, with both causes, if %s fails', async (_name, hooks, summary) => {
    const harness = new LinuxAgentHarness();
    const { next } = await configured(harness);
    harness.hooks = { activate: 'yes | head -n 999; echo cause; exit 3', ...hooks };
    await harness.provision(next);
    await harness.boot();
    const failure = (await harness.failure()) ?? '';
    expect(failure).toMatch(summary);
    expect(failure).toMatch(/\nbefore that: hooks.activate exited with code 3\n.*cause$/s);
    expect(Buffer.byteLength(failure)).toBeLessThanOrEqual(2_048);
    expect(await harness.rollbackFailed()).toBe(true);
  });

  test.runIf(mayMount)('works if the target and the state are on different file systems', async () => {
    const harness = new LinuxAgentHarness();
    SmallDisk.mount(harness.allowed, '1m');
    const { before, next } = await configured(harness);
    harness.hooks = { activate: 'false' };
    expect(await harness.provision(next)).toBe(false);
    expect(harness.snapshot()).toEqual(before);
  });

  test.runIf(mayMount)('follows if the disk fills up between Configure and Restart', async () => {
    const harness = new LinuxAgentHarness();
    const disk = SmallDisk.mount(harness.allowed, '1m');
    const { next } = await configured(harness);
    await harness.configure(next);
    disk.fill();
    const before = harness.snapshot();
    expect(await harness.boot()).toBe(true);
    expect(harness.snapshot()).toEqual(before);
    expect(await harness.failure()).toMatch(/^cannot install the files: ENOSPC/);
  });

  test('keeps the key that the restored files depend on', async () => {
    const harness = new LinuxAgentHarness();
    const provisionWithNewKey = async () => {
      await harness.boot();
      await harness.agent.generateEd25519Key(harness.newCall(), Buffer.alloc(32));
      await harness.provision({ configurationJson: '{"a":"1"}' });
    };
    await provisionWithNewKey();
    const before = harness.snapshot();
    await harness.agent.reprovision(harness.newCall());
    harness.hooks = { activate: 'false' };
    await provisionWithNewKey();
    expect(harness.snapshot()).toEqual(before);
  });

  test('runs the rollback hook once, on the restored files', async () => {
    const harness = new LinuxAgentHarness();
    const { next } = await configured(harness);
    harness.hooks = { activate: 'false', rollback: 'cat "$APP/existed" >> "$ROOT/trace"' };
    await harness.provision(next);
    await harness.boot();
    expect(trace(harness)).toEqual(['old']);
  });

  test.each([
    ['true', false],
    ['false', true],
  ])('whose hook is interrupted is judged by a check of %s', async (check, hasFailed) => {
    const harness = new LinuxAgentHarness();
    const { next } = await configured(harness);
    harness.hooks = { activate: 'false', rollback: 'echo rollback >> "$ROOT/trace"; sleep 2' };
    const provisioning = harness.provision(next);
    await expect.poll(() => existsSync(join(harness.root, 'trace')), { interval: 5, ...wait }).toBe(true);
    harness.stopping.abort(new Error('stopping'));
    await expect(provisioning).rejects.toThrow('stopping');
    harness.hooks = { ...harness.hooks, check, timeout: 3_000 };
    await harness.boot();
    expect([await harness.rollbackFailed(), trace(harness)]).toEqual([hasFailed, ['rollback']]);
  });

  test('is reported as failed if its hook succeeds and the check does not pass', async () => {
    const harness = new LinuxAgentHarness();
    const { next } = await configured(harness);
    harness.hooks = { activate: 'false', rollback: 'true', check: 'echo down; false', timeout: 900 };
    await harness.provision(next);
    expect(await harness.failure()).toMatch(/^rollback failed: hooks.check .*\ndown\nbefore that/);
  });

  test('activates the restored files again if there is no rollback hook and they worked before', async () => {
    const harness = new LinuxAgentHarness();
    harness.hooks = { activate: 'cat "$APP/a" >> "$ROOT/trace"; grep -q good "$APP/a"' };
    for (const content of ['bad', 'good', 'worse'])
      await harness.provision({ files: [harness.file('a', `${content}\n`)] });
    expect(trace(harness)).toEqual(['bad', 'good', 'worse', 'good']);
  });

  test.runIf(mayMount)('runs even if the hook has filled the disk of the state', async () => {
    const harness = new LinuxAgentHarness();
    SmallDisk.mount(harness.stateDir, '256k');
    const { before, next } = await configured(harness);
    harness.hooks = { activate: 'cat /dev/zero > "$ROOT/state/filler"', rollback: 'true' };
    await harness.provision(next).catch(() => {});
    expect(harness.snapshot()).toEqual(before);
    rmSync(join(harness.stateDir, 'filler'));
    expect(await harness.boot()).toBe(true);
    expect(await harness.failure()).toBeDefined();
  });

  test('is reported until the next configuration is committed', async () => {
    const harness = new LinuxAgentHarness();
    harness.hooks = { activate: 'grep -q good "$APP/a"' };
    await harness.provision({ files: [harness.file('a', 'bad')] });
    await harness.boot();
    expect(await harness.failure()).toBeDefined();
    expect(await harness.provision({ files: [harness.file('a', 'good')] })).toBe(true);
    expect(await harness.failure()).toBeUndefined();
  });

  test('reports the end of a flood of output, within the limit of a report', async () => {
    const harness = new LinuxAgentHarness();
    harness.hooks = { activate: "yes \u00e9\u00e9 | head -c 20000000; printf '\\377\\377 the cause'; false" };
    await harness.provision({ files: [harness.file('a')] });
    const failure = (await harness.failure()) ?? '';
    expect(failure).toMatch(/the cause$/);
    expect(Buffer.byteLength(failure)).toBeLessThanOrEqual(2_048);
  });

  test('does not follow a directory that was replaced by a link, and keeps the backup', async () => {
    const harness = new LinuxAgentHarness();
    harness.write('dir/a', 'old');
    harness.write('../outside/a', 'precious');
    harness.hooks = { activate: 'rm -r "$APP/dir"; ln -s ../outside "$APP/dir"; false' };
    expect(await harness.provision({ files: [harness.file('dir/a')] })).toBe(false);
    expect(harness.read('../outside/a')).toBe('precious');
    expect(await harness.failure()).toMatch(/^rollback incomplete/);
    const backup =
      readdirSync(join(harness.stateDir, 'state')).find((name) => name.startsWith('backup-')) ?? '';
    expect(readFileSync(join(harness.stateDir, 'state', backup, '0'), 'utf8')).toBe('old');
  });
});

test('a link that appears between Configure and Restart fails the activation', async () => {
  const harness = new LinuxAgentHarness();
  harness.write('dir/a', 'old');
  await harness.configure({ files: [harness.file('dir/a')] });
  renameSync(join(harness.allowed, 'dir'), join(harness.etc, 'outside'));
  symlinkSync('../outside', join(harness.allowed, 'dir'));
  expect(await harness.boot()).toBe(true);
  expect(harness.read('../outside/a')).toBe('old');
  expect(await harness.failure()).toMatch(/outside config_dir and allowed_paths/);
});

test('a hook may leave a daemon running', async () => {
  const harness = new LinuxAgentHarness();
  harness.hooks = { activate: 'sleep 60 & echo $! > "$ROOT/trace"' };
  expect(await harness.provision({ files: [harness.file('a')] })).toBe(true);
  expect(process.kill(Number(trace(harness)[0]))).toBe(true);
});

describe('after a reboot or a restart during activate', wait, () => {
  test.each([
    ['true', false, 'new'],
    ['false', true, 'old'],
  ])('activate is not repeated, and a check of %s decides', async (check, provisioning, content) => {
    const harness = new LinuxAgentHarness();
    await interruptActivation(harness, 'kill $$');
    harness.hooks = { ...harness.hooks, check: `echo check >> "$ROOT/trace"; ${check}`, timeout: 3_000 };
    expect(await harness.boot()).toBe(provisioning);
    const [first, ...later] = trace(harness);
    expect([first, ...new Set(later)]).toEqual(['activate', 'check']);
    expect(harness.read('a')).toBe(content);
  });

  test('a hook that is still running is awaited, and fails at its time limit', async () => {
    const harness = new LinuxAgentHarness();
    await interruptActivation(harness, 'sleep 60');
    harness.hooks = { ...harness.hooks, check: 'true', timeout: 300 };
    expect(await harness.boot()).toBe(true);
    expect(await harness.failure()).toMatch(/^hooks.activate timed out/);
  });

  test('a hook that fails while the agent is down still causes a rollback', async () => {
    const harness = new LinuxAgentHarness();
    await interruptActivation(harness, 'echo cause; exit 3');
    expect(await harness.boot()).toBe(true);
    expect(await harness.failure()).toBe('hooks.activate exited with code 3\ncause');
    expect([harness.read('a'), trace(harness)]).toEqual(['old', ['activate']]);
  });

  test('a reset restores the files', async () => {
    const harness = new LinuxAgentHarness();
    await interruptActivation(harness);
    await resetState(harness.stateDir);
    expect(await harness.boot()).toBe(true);
    expect(harness.read('a')).toBe('old');
  });
});

test('a configuration that enables provisioning is never activated', async () => {
  const harness = new LinuxAgentHarness();
  const configurationJson = '{"plugin.choria.server.provision":"true"}';
  expect(await harness.provision({ configurationJson, files: [harness.file('a')] })).toBe(false);
  expect(Object.keys(harness.snapshot())).toEqual(['app']);
});

describe('an upgrade', () => {
  test('passes repository and version in the environment, as text', async () => {
    const harness = new LinuxAgentHarness();
    harness.hooks = {
      upgrade: 'printf "%s\\n" "$SLIPWAY_UPGRADE_REPOSITORY" "$SLIPWAY_UPGRADE_VERSION" > "$ROOT/trace"',
    };
    const release = { repository: 'https://r/$(touch "$APP/x")', version: `2.0'; touch "$APP/x" #` };
    await harness.boot();
    await harness.agent.updateRelease(harness.newCall(), release);
    await harness.boot();
    expect(trace(harness)).toEqual([release.repository, release.version]);
    expect(readdirSync(harness.allowed)).toEqual([]);
    expect(harness.agent.identify()).toMatchObject({ version: release.version, upgradable: true });
  });

  test('is not offered without the hook', async () => {
    const harness = new LinuxAgentHarness();
    await harness.boot();
    expect(harness.agent.identify().upgradable).toBe(false);
  });
});
