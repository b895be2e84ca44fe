// Tests helper faults in exec mode with real processes. Each fault has a reason code, frees its slot and leaves no
// process behind.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import {
  ask,
  configured,
  eventually,
  growthMb,
  HelperHarness,
  inputOf,
  residentMb,
} from './helper-support.ts';

let harness: HelperHarness;

beforeEach(async () => {
  harness = await HelperHarness.open();
});

afterEach(async () => {
  await harness.close();
});

function untilNoProcesses(): Promise<unknown> {
  return eventually(
    () => harness.programs(),
    (programs) => programs.length === 0,
  );
}

async function spawnerPid(): Promise<number> {
  const [spawner] = await eventually(
    () => harness.spawners(),
    (spawners) => spawners.length > 0,
  );
  return spawner?.pid ?? 0;
}

describe('a helper that hangs', () => {
  test('is killed at its timeout', async () => {
    const script = await harness.script(
      `cat >/dev/null; if mkdir "$FOLDER/first" 2>/dev/null; then exec echo '{}'; fi; echo thinking >&2; sleep 600`,
    );
    const helper = harness.helper([script], { timeoutMs: 500 });
    // The first request also waits for the spawner to start.
    await ask(helper);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_TIMEOUT',
      message: expect.stringMatching(/500ms.*thinking/),
    });
    expect(helper.busy).toBe(0);
    await untilNoProcesses();
  });

  test('is killed with a grandchild that keeps stdout open', async () => {
    const script = await harness.script(`sleep 600 & echo '${configured}'`);
    const helper = harness.helper([script], { timeoutMs: 500 });
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_TIMEOUT' });
    await untilNoProcesses();
  });

  test('times out if a process outside its group keeps stdout open', async () => {
    const script = await harness.script(`setsid sleep 600 & echo '${configured}'`);
    const helper = harness.helper([script], { timeoutMs: 500 });
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_TIMEOUT' });
    expect(helper.busy).toBe(0);
  });

  test('is killed even if it ignores TERM, INT and HUP', async () => {
    const script = await harness.script(`trap '' TERM INT HUP; while :; do sleep 1; done`);
    expect(await ask(harness.helper([script], { timeoutMs: 300 }))).toMatchObject({
      reason: 'HELPER_TIMEOUT',
    });
    await untilNoProcesses();
  });

  test('is killed with its group when its run is aborted', async () => {
    const helper = harness.helper([await harness.script('sleep 600 & sleep 600')]);
    const controller = new AbortController();
    const asked = ask(helper, inputOf(), controller.signal);
    await eventually(
      () => harness.programs(),
      (programs) => programs.length >= 3,
    );
    controller.abort(new Error('superseded'));
    await expect(asked).rejects.toThrow('superseded');
    expect(helper.busy).toBe(0);
    await untilNoProcesses();
  });
});

describe('processes that a helper leaves behind', () => {
  test('are killed after its reply', async () => {
    const helper = harness.helper([await harness.script(`sleep 600 >/dev/null 2>&1 & echo '${configured}'`)]);
    expect(await ask(helper)).toMatchObject({ msg: '' });
    await untilNoProcesses();
  });

  test('do not delay the reply if they hold only stderr', async () => {
    const helper = harness.helper(
      [await harness.script(`setsid sleep 600 >/dev/null & echo '${configured}'`)],
      { timeoutMs: 3_600_000 },
    );
    expect(await ask(helper)).toMatchObject({ msg: '' });
  });

  test('may write the reply on its behalf', async () => {
    const helper = harness.helper([await harness.script(`(sleep 0.2; echo '${configured}') &`)]);
    expect(await ask(helper)).toMatchObject({ msg: '' });
  });

  test('do not delay the report of its failure', async () => {
    const helper = harness.helper([await harness.script('sleep 600 & exit 3')], { timeoutMs: 60_000 });
    expect(await ask(helper)).toEqual({ reason: 'HELPER_EXIT', message: expect.stringContaining('code 3') });
    await untilNoProcesses();
  });
});

describe('input and output', () => {
  test('a helper may ignore 1 MB of input', async () => {
    const helper = harness.helper([await harness.script(`echo '${configured}'`)]);
    for (let i = 0; i < 5; i += 1) expect(await ask(helper, inputOf(1_000_000))).toMatchObject({ msg: '' });
  });

  test('a helper may close stdin early', async () => {
    const helper = harness.helper([await harness.script(`exec <&-; sleep 0.2; echo '${configured}'`)]);
    expect(await ask(helper, inputOf(1_000_000))).toMatchObject({ msg: '' });
  });

  test('a helper receives all of a 3 MB input', async () => {
    const helper = harness.helper([await harness.script(`printf '{"msg":"%s"}' "$(wc -c)"`)]);
    const input = inputOf(3_000_000);
    const length = JSON.stringify(JSON.stringify({ padding: 'x'.repeat(3_000_000) })).length;
    const reply = await ask(helper, input);
    expect(Number('msg' in reply && reply.msg)).toBeGreaterThan(length);
  });

  test('100 MB on stderr are not buffered', async () => {
    const helper = harness.helper([
      await harness.script(`head -c 100000000 /dev/zero >&2; echo '${configured}'`),
    ]);
    const grown = await growthMb(async () => expect(await ask(helper)).toMatchObject({ msg: '' }));
    expect(grown).toBeLessThan(50);
    expect(await residentMb(await spawnerPid(), 'VmHWM')).toBeLessThan(150);
    await untilNoProcesses();
  });

  test('50 MB on stdout fail at the 8 MiB limit without being buffered', async () => {
    const helper = harness.helper([await harness.script('head -c 50000000 /dev/zero; sleep 600')]);
    const grown = await growthMb(async () => {
      expect(await ask(helper)).toEqual({
        reason: 'HELPER_TOO_LARGE',
        message: expect.stringContaining('8388608'),
      });
    });
    expect(grown).toBeLessThan(60);
    expect(await residentMb(await spawnerPid(), 'VmHWM')).toBeLessThan(150);
    await untilNoProcesses();
  });

  test('exactly 8 MiB on stdout are accepted, and one more byte is rejected', async () => {
    const pad = 8_388_608 - '{"msg":""}'.length;
    const script = await harness.script(
      `printf '{"msg":"'; head -c "$1" /dev/zero | tr '\\0' x; printf '"}'`,
    );
    const reply = await ask(harness.helper([script, String(pad)]));
    expect('msg' in reply && reply.msg.length).toBe(pad);
    expect(await ask(harness.helper([script, String(pad + 1)]))).toMatchObject({
      reason: 'HELPER_TOO_LARGE',
    });
  });

  test('output that arrives byte by byte is reassembled', async () => {
    const helper = harness.helper([
      await harness.script(`for c in '{' '"' m s g '"' : '"' x '"' '}'; do printf %s "$c"; sleep 0.01; done`),
    ]);
    expect(await ask(helper)).toMatchObject({ msg: 'x' });
  });

  test('no output is HELPER_EMPTY', async () => {
    const helper = harness.helper([await harness.script('echo "nothing to say" >&2')]);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_EMPTY',
      message: expect.stringContaining('nothing to say'),
    });
  });

  test('a number in place of a string is HELPER_INVALID and names the field', async () => {
    const helper = harness.helper([
      await harness.script(`echo '{"configuration":{"registerinterval":300}}'`),
    ]);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_INVALID',
      message: expect.stringMatching(/configuration\.registerinterval.*300/),
    });
  });

  test('the tail of stderr is logged at debug level', async () => {
    const lines: string[] = [];
    const log = loggerTo(
      { write: (line) => lines.push(line) },
      { service: 'test', site: 's', level: 'debug' },
    );
    const script = await harness.script(
      `head -c 5000 /dev/zero | tr '\\0' x >&2; echo end >&2; echo '${configured}'`,
    );
    await ask(harness.helper([script], { log }));
    const entry = lines.map((line) => JSON.parse(line)).find(({ stderr }) => stderr !== undefined);
    expect(entry).toMatchObject({
      identity: 'n1.example.net',
      stderr_bytes: 5_004,
      stderr: expect.stringMatching(/^x{2044}end\n$/),
    });
  });
});

describe('a helper that fails', () => {
  test('with an exit code is HELPER_EXIT with the tail of stderr, even after a valid reply', async () => {
    const script = await harness.script(
      `echo '${configured}'; head -c 9000 /dev/zero | tr '\\0' x >&2; echo 'no such host' >&2; exit 7`,
    );
    const failure = await ask(harness.helper([script]));
    expect(failure).toMatchObject({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/code 7.*x+no such host/),
    });
    expect('message' in failure && failure.message.length).toBeLessThan(2_200);
  });

  test('with a signal is HELPER_EXIT and names the signal', async () => {
    expect(await ask(harness.helper([await harness.script('kill -SEGV $$')]))).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringContaining('SIGSEGV'),
    });
  });

  test('to start is HELPER_NOT_FOUND with the cause', async () => {
    const cases: Array<readonly [string, RegExp]> = [
      ['/no/such/helper', /\/no\/such\/helper/],
      ['no-such-helper', /no-such-helper.*PATH/],
      [harness.folder, /\bfile\b/],
      [await harness.script('exit 0', 0o644), /executable/],
      [await harness.script('#!/no/such/ruby\n'), /interpreter \/no\/such\/ruby/],
    ];
    for (const [program, message] of cases) {
      expect(await ask(harness.helper([program]))).toEqual({
        reason: 'HELPER_NOT_FOUND',
        message: expect.stringMatching(message),
      });
    }
  });

  test('to start is logged when the service starts, without stopping it', async () => {
    const lines: string[] = [];
    const log = loggerTo(
      { write: (line) => lines.push(line) },
      { service: 'test', site: 's', level: 'info' },
    );
    harness.helper(['/no/such/helper'], { log });
    await eventually(
      async () => lines,
      ([line]) => line?.includes('/no/such/helper') === true,
    );
  });
});

describe('a helper process', () => {
  test('inherits the environment and working directory, except for SLIPWAY_ settings', async () => {
    const script = await harness.script(
      `printf '{"configuration":{"home":"%s","token":"%s","folder":"%s","args":"%s"}}' "$HOME" "$SLIPWAY_TOKEN" "$PWD" "$*"`,
    );
    const reply = await ask(
      harness.helper([script, 'a b', 'c'], { env: { SLIPWAY_TOKEN: 's3cret', HOME: '/home/x' } }),
    );
    expect(Object.fromEntries('configuration' in reply ? reply.configuration : [])).toEqual({
      home: '/home/x',
      token: '',
      folder: process.cwd(),
      args: 'a b c',
    });
  });

  test('can open /dev/stdin, /dev/stdout and /dev/stderr by name', async () => {
    const script = await harness.script(
      `input=$(cat /dev/stdin); [ -p /dev/stdin ] || exit 8; echo note >/dev/stderr
       [ "\${#input}" -gt 1000000 ] && echo '${configured}' | tee /dev/stderr >/dev/stdout`,
    );
    expect(await ask(harness.helper([script]), inputOf(1_000_000))).toMatchObject({ msg: '' });
  });

  test('does not share pipes with a process left by an earlier helper', async () => {
    // Each helper leaves a process outside its group that holds its stdin and writes to its stdout.
    const script = await harness.script(
      `input=$(cat); setsid sh -c 'while :; do echo junk; sleep 0.01; done' <&0 2>/dev/null &
       exec >&-; printf '%s' "$input" | tail -c 30 >>"$FOLDER/inputs"; exit 3`,
    );
    const helper = harness.helper([script], { timeoutMs: 2_000 });
    for (let i = 0; i < 4; i += 1) expect(await ask(helper)).toMatchObject({ reason: 'HELPER_EXIT' });
    const inputs = (await harness.file('inputs')).split('"previous":null}');
    expect(inputs).toHaveLength(5);
    expect(new Set(inputs.slice(0, 4)).size).toBe(1);
  });

  test('is looked up in PATH', async () => {
    expect(await ask(harness.helper(['sh', '-c', `echo '${configured}'`]))).toMatchObject({ msg: '' });
  });
});

test('at most helper_concurrency helpers run at once', async () => {
  const script = await harness.script(
    `mkdir "$FOLDER/run-$$"; ls -d "$FOLDER"/run-* | wc -l >>"$FOLDER/counts"; sleep 0.05; rmdir "$FOLDER/run-$$"; echo '${configured}'`,
  );
  const helper = harness.helper([script], { concurrency: 3 });
  await Promise.all(Array.from({ length: 20 }, () => ask(helper)));
  const counts = (await harness.file('counts')).trim().split('\n').map(Number);
  expect(counts).toHaveLength(20);
  expect(Math.max(...counts)).toBe(3);
});

describe('the spawner', () => {
  test('is replaced if killed, and its running helpers are killed and retried', async () => {
    const script = await harness.script(
      `if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600; fi; echo '${configured}'`,
    );
    const helper = harness.helper([script]);
    const asked = ask(helper);
    await eventually(
      () => harness.programs(),
      (programs) => programs.some(({ command }) => command.startsWith('sleep')),
    );
    process.kill(await spawnerPid(), 'SIGKILL');
    expect(await asked).toMatchObject({ msg: '' });
    expect(await harness.spawners()).toHaveLength(1);
    await untilNoProcesses();
  });

  test('is replaced if it is still unresponsive long after the helper timeout', async () => {
    const clock = new FakeClock();
    const script = await harness.script(
      `if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600; fi; echo '${configured}'`,
    );
    const asked = ask(harness.helper([script], { clock }));
    await eventually(
      () => harness.programs(),
      (programs) => programs.some(({ command }) => command.startsWith('sleep')),
    );
    process.kill(await spawnerPid(), 'SIGSTOP');
    await clock.advance(20_000);
    expect(await asked).toMatchObject({ msg: '' });
    await untilNoProcesses();
  });

  test('is replaced if killed while idle', async () => {
    const helper = harness.helper([await harness.script(`echo '${configured}'`)]);
    expect(await ask(helper)).toMatchObject({ msg: '' });
    process.kill(await spawnerPid(), 'SIGKILL');
    expect(await ask(helper)).toMatchObject({ msg: '' });
  });

  test('ignores SIGINT and SIGTERM, which terminals and service managers send to the whole group', async () => {
    const helper = harness.helper([await harness.script(`echo '${configured}'`)]);
    await ask(helper);
    const before = await spawnerPid();
    process.kill(before, 'SIGINT');
    process.kill(before, 'SIGTERM');
    expect(await ask(helper)).toMatchObject({ msg: '' });
    expect(await spawnerPid()).toBe(before);
  });

  test('exits with all its helpers on close()', async () => {
    const helper = harness.helper([await harness.script('sleep 600 & sleep 600')], { concurrency: 2 });
    const asked = [ask(helper), ask(helper)];
    await eventually(
      () => harness.programs(),
      (programs) => programs.length >= 6,
    );
    await helper.close();
    expect(await harness.spawners()).toEqual([]);
    await untilNoProcesses();
    for (const failure of await Promise.all(asked)) {
      expect(failure).toEqual({
        reason: 'HELPER_EXIT',
        message: expect.stringContaining('stopping'),
      });
    }
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_EXIT' });
  });

  test('exits with all its helpers when the service is killed', async () => {
    const script = await harness.script('sleep 600 & sleep 600');
    const service = spawn(
      process.execPath,
      [fileURLToPath(new URL('./helper-service.ts', import.meta.url)), script],
      { env: harness.env, stdio: ['ignore', 'pipe', 'inherit'] },
    );
    await eventually(
      () => harness.programs(),
      (programs) => programs.filter(({ command }) => command.startsWith('sleep')).length === 2,
    );
    service.kill('SIGKILL');
    await once(service, 'exit');
    await untilNoProcesses();
    await eventually(
      () => harness.spawners(),
      (spawners) => spawners.length === 0,
    );
  });
});
