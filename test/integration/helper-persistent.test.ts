// Tests `helper_mode: persistent` with real processes. Faults have the same reason codes as in exec mode, a faulty
// process is replaced, and a reply never goes to the wrong node.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { SiteHelper } from '../../services/provisioner/content/helper/site-helper.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import { ask, eventually, growthMb, HelperHarness, inputOf, residentMb } from './helper-support.ts';

let harness: HelperHarness;
let lines: string[];

beforeEach(async () => {
  harness = await HelperHarness.open();
  lines = [];
});

afterEach(async () => {
  await harness.close();
});

interface Options {
  readonly timeoutMs?: number;
  readonly concurrency?: number;
}

/** Defines the shell function `answer [MSG]`, which replies for the default input's node. */
const shellAnswer = `answer() { printf '{"identity":"%s","msg":"%s"}\\n' ${inputOf().identity} "$1"; }`;

/** Creates a persistent helper from a shell script. */
async function persistent(body: string, options: Options = {}): Promise<SiteHelper> {
  const script = await harness.script(`${shellAnswer}\n${body}`);
  return harness.helper([script], { mode: 'persistent', log: log(), ...options });
}

/** Creates a persistent helper in Node. `body` handles `line`, the `n`th from 1, and can call `answer(reply)`. */
async function persistentNode(body: string, options: Options = {}): Promise<SiteHelper> {
  const script = await harness.script(
    `#!${process.execPath}
     let n = 0;
     const format = (reply) => JSON.stringify({ identity: '${inputOf().identity}', ...reply });
     const answer = (reply) => process.stdout.write(format(reply) + '\\n');
     require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => { n += 1; ${body} });`,
  );
  return harness.helper([script], { mode: 'persistent', log: log(), ...options });
}

function log() {
  return loggerTo({ write: (line) => lines.push(line) }, { service: 'test', site: 's', level: 'debug' });
}

function logged(level: string): Array<Record<string, unknown>> {
  return lines.map((line) => JSON.parse(line)).filter((entry) => entry.level === level);
}

/** A script that replies to each line with its PID and its reply count. */
const counting = `n=0; while read -r line; do n=$((n + 1)); answer "$$ $n"; done`;

/** Sends a request and parses the PID and reply count. */
async function counted(helper: SiteHelper): Promise<{ pid: number; n: number }> {
  const reply = await ask(helper);
  if (!('msg' in reply)) throw new Error(JSON.stringify(reply));
  const [pid, n] = reply.msg.split(' ').map(Number);
  return { pid: pid ?? 0, n: n ?? 0 };
}

function untilNoProcesses(): Promise<unknown> {
  return eventually(
    () => harness.programs(),
    (programs) => programs.length === 0,
  );
}

/** Waits until the scripts have `count` sleep processes running. */
function untilSleeping(count: number): Promise<unknown> {
  return eventually(
    () => harness.programs(),
    (programs) => programs.filter(({ command }) => command.startsWith('sleep')).length === count,
  );
}

/** Waits for `count` log entries at the level, and returns their messages. */
async function messages(level: string, count: number): Promise<unknown[]> {
  const entries = await eventually(
    async () => logged(level),
    ({ length }) => length >= count,
  );
  return entries.map(({ msg }) => msg);
}

async function spawnerPid(): Promise<number> {
  const [spawner] = await eventually(
    () => harness.spawners(),
    (spawners) => spawners.length > 0,
  );
  return spawner?.pid ?? 0;
}

const hint = expect.stringContaining('helper_mode');

describe('a working helper', () => {
  test('is started once and reused', async () => {
    const helper = await persistent(counting);
    const first = await counted(helper);
    expect(first.n).toBe(1);
    for (const n of [2, 3, 4]) expect(await counted(helper)).toEqual({ pid: first.pid, n });
    expect(await harness.programs()).toHaveLength(1);
    expect(logged('warn')).toEqual([]);
  });

  test('gets one process per concurrent request, up to helper_concurrency', async () => {
    const helper = await persistent(`while read -r line; do sleep 0.05; answer "$$ 0"; done`, {
      concurrency: 3,
    });
    const alone = await counted(helper);
    expect(await counted(helper)).toEqual(alone);
    const answers = await Promise.all(Array.from({ length: 15 }, () => counted(helper)));
    expect(new Set(answers.map(({ pid }) => pid)).size).toBe(3);
    const processes = (await harness.programs()).filter(({ command }) => !command.startsWith('sleep'));
    expect(new Set(processes.map(({ pid }) => pid))).toEqual(new Set(answers.map(({ pid }) => pid)));
  });

  test('receives all of a large input and may reply with up to 8 MiB', async () => {
    const pad = 8_388_608 - '{"identity":"n1.example.net","msg":""}'.length;
    const helper = await persistentNode(
      `answer({ msg: n === 1 ? String(line.length) : 'x'.repeat(${pad} + n - 2) });`,
    );
    const first = await ask(helper, inputOf(3_000_000));
    expect(Number('msg' in first && first.msg)).toBeGreaterThan(3_000_000);
    const second = await ask(helper);
    expect('msg' in second && second.msg.length).toBe(pad);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_TOO_LARGE',
      message: expect.stringContaining('8388608'),
    });
  });

  test('may write its reply in pieces and end it with CRLF', async () => {
    const helper = await persistent(
      `while read -r line; do
         for piece in '{"identity":"n1.example.net","ms' 'g":"' "$$" ' 0"}' '\\r' '\\n'; do sleep 0.01; printf "$piece"; done
       done`,
    );
    expect(await counted(helper)).toEqual(await counted(helper));
  });

  test('receives one line even if the facts contain line separators', async () => {
    const helper = await persistentNode(
      `answer({ msg: JSON.parse(JSON.parse(line).inventory).facts.text });`,
    );
    const text = 'a\nb\r\nc\u2028d\u2029e\u0085f';
    const { inventory, ...node } = inputOf();
    const input = { ...node, inventory: { ...inventory, factsJson: `{"text":${JSON.stringify(text)}}` } };
    for (let i = 0; i < 2; i += 1) expect(await ask(helper, input)).toMatchObject({ msg: text });
  });

  test('serves dry runs from the same process, with the input on one line', async () => {
    const helper = await persistent(counting);
    const { pid } = await counted(helper);
    const never = new AbortController().signal;
    const dryRun = await helper.dryRun(Buffer.from('{\n  "identity": "n1"\r\n}\n'), never);
    expect(dryRun).toMatchObject({
      verdict: { kind: 'REPLY', text: `{"identity":"n1.example.net","msg":"${pid} 2"}` },
      exitCode: undefined,
    });
    expect(await counted(helper)).toEqual({ pid, n: 3 });
  });

  test('has its stderr logged separately for each request', async () => {
    const helper = await persistent(
      `n=0; while read -r line; do n=$((n + 1)); echo "note $n" >&2; answer; done`,
    );
    await ask(helper);
    await ask(helper);
    expect(logged('debug').map(({ stderr }) => stderr)).toEqual(['note 1\n', 'note 2\n']);
  });
});

describe('a helper that replies', () => {
  test('with an empty line is HELPER_EMPTY and keeps running', async () => {
    const helper = await persistent(`while read -r line; do echo "no rack for this one" >&2; echo; done`);
    const failure = {
      reason: 'HELPER_EMPTY',
      message: expect.stringContaining('no rack for this one'),
    };
    for (let i = 0; i < 2; i += 1) expect(await ask(helper)).toEqual(failure);
    expect(await harness.programs()).toHaveLength(1);
    expect(logged('warn')).toEqual([]);
  });

  test('with invalid JSON is HELPER_INVALID and keeps running', async () => {
    const helper = await persistent(`while read -r line; do echo "{"; done`);
    for (let i = 0; i < 2; i += 1) {
      expect(await ask(helper)).toEqual({
        reason: 'HELPER_INVALID',
        message: expect.stringMatching(/line 1, column \d+.*helper_mode/),
      });
    }
    expect(await harness.programs()).toHaveLength(1);
  });

  test('with a number in place of a string is HELPER_INVALID and names the field', async () => {
    const helper = await persistent(
      `while read -r line; do echo '{"identity":"n1.example.net","configuration":{"registerinterval":300}}'; done`,
    );
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_INVALID',
      message: expect.stringMatching(/configuration\.registerinterval.*300/),
    });
  });

  test('with two lines is HELPER_INVALID and is replaced', async () => {
    const helper = await persistentNode(`process.stdout.write('{"msg":"one"}\\n{"msg":"two"}\\n');`);
    for (let i = 0; i < 2; i += 1) {
      expect(await ask(helper)).toEqual({
        reason: 'HELPER_INVALID',
        message: hint,
      });
    }
    await untilNoProcesses();
  });

  test('with a trailing blank line succeeds but is replaced before the next node', async () => {
    const helper = await persistentNode(
      `process.stdout.write(format({ msg: process.pid + ' ' + n }) + '\\n\\n');`,
    );
    const [first, second] = [await counted(helper), await counted(helper)];
    expect([first.n, second.n]).toEqual([1, 1]);
    expect(first.pid).not.toBe(second.pid);
    await untilNoProcesses();
    const why = /standard output|stdout/;
    expect(await messages('warn', 2)).toEqual([expect.stringMatching(why), expect.stringMatching(why)]);
  });

  test('with more than 8 MiB is HELPER_TOO_LARGE and is killed', async () => {
    const helper = await persistent('read -r line; head -c 50000000 /dev/zero; sleep 600');
    const grown = await growthMb(async () => {
      expect(await ask(helper)).toMatchObject({ reason: 'HELPER_TOO_LARGE' });
    });
    expect(grown).toBeLessThan(60);
    expect(await residentMb(await spawnerPid(), 'VmHWM')).toBeLessThan(150);
    expect(helper.busy).toBe(0);
    await untilNoProcesses();
  });

  test('before it has read the request is HELPER_INVALID and is killed', async () => {
    const helper = await persistent(`echo '{"msg":"at your service"}'; sleep 600`);
    expect(await ask(helper, inputOf(1_000_000))).toEqual({
      reason: 'HELPER_INVALID',
      message: hint,
    });
    await untilNoProcesses();
  });
});

describe('a helper that writes unsolicited output', () => {
  test('is replaced before the next node, with a warning', async () => {
    const helper = await persistent(
      `read -r line; answer "$$ 1"; sleep 0.1; echo "by the way" >&2; echo '{"msg":"more"}'; sleep 600`,
    );
    const first = await counted(helper);
    await untilNoProcesses();
    const second = await counted(helper);
    expect(second.pid).not.toBe(first.pid);
    await messages('warn', 1);
    expect(logged('warn')[0]).toMatchObject({
      msg: expect.stringMatching(/standard output|stdout/),
      stderr: 'by the way\n',
    });
  });

  test('never has a reply applied to the wrong node', async () => {
    // The requests cycle through faults: a double reply, or an exit before, during or after the reply.
    const helper = await persistentNode(
      `const reply = format({ msg: JSON.parse(JSON.parse(line).inventory).facts.role });
       const faults = [
         () => process.stdout.write(reply + '\\n'),
         () => process.stdout.write(reply + '\\n' + reply + '\\n'),
         () => process.exit(0),
         () => process.stdout.write(reply + '\\n', () => process.exit(0)),
         () => process.stdout.write(reply.slice(0, 9), () => process.exit(0)),
       ];
       faults[Number(JSON.parse(JSON.parse(line).inventory).version) % faults.length]();`,
      { concurrency: 3 },
    );
    const { inventory, ...node } = inputOf();
    const asked = Array.from({ length: 100 }, (_, i) => `role-${i}`);
    const answers = await Promise.all(
      asked.map(async (role, i) => {
        const about = { ...inventory, version: String(i), factsJson: JSON.stringify({ role }) };
        const reply = await ask(helper, { ...node, inventory: about });
        return 'msg' in reply ? reply.msg : role;
      }),
    );
    expect(answers).toEqual(asked);
  });
});

describe('the identity in a reply', () => {
  const named = (identity: string) => ({ ...inputOf(), identity: identity as Identity });
  /** A script body that replies with the node's identity, and repeats the reply after `ms` milliseconds. */
  const twice = (ms: string) =>
    `const { identity } = JSON.parse(line);
     const reply = { identity, msg: process.pid + ' ' + n, configuration: { identity } };
     answer(reply);
     const late = ${ms};
     if (late > 0) setTimeout(answer, late, reply);`;

  test('is required, and a process that omits it is replaced', async () => {
    const helper = await persistent(`while read -r line; do echo '{}'; done`);
    expect(await ask(helper)).toEqual({ reason: 'HELPER_INVALID', message: hint });
    await untilNoProcesses();
  });

  test('fails the next node and replaces the process if a reply is repeated 100 ms late', async () => {
    const helper = await persistentNode(
      `const { identity } = JSON.parse(line);
       const reply = { identity, msg: process.pid + ' ' + n, configuration: { identity } };
       if (n === 1) answer(globalThis.first = reply);
       else setTimeout(answer, 100, globalThis.first);`,
    );
    const first = await ask(helper, named('n1'));
    expect(first).toMatchObject({ configuration: new Map([['identity', 'n1']]) });
    expect(await ask(helper, named('n2'))).toEqual({
      reason: 'HELPER_INVALID',
      message: expect.stringMatching(/identity.*n1.*n2/),
    });
    const third = await ask(helper, named('n2'));
    expect(third).toMatchObject({ configuration: new Map([['identity', 'n2']]) });
    const pids = [first, third].map((reply) => 'msg' in reply && reply.msg.split(' ')[0]);
    expect(pids[0]).not.toBe(pids[1]);
    expect(await harness.programs()).toHaveLength(1);
    expect(logged('warn')).toEqual([]);
  });

  test('keeps a reply from the wrong node, however late it is repeated', async () => {
    const helper = await persistentNode(twice('[0, 1, 3, 8, 20][Number(identity.slice(1)) % 5]'), {
      concurrency: 3,
    });
    const asked = Array.from({ length: 100 }, (_, i) => `n${i}`);
    const answers = await Promise.all(
      asked.map(async (name) => {
        const reply = await ask(helper, named(name));
        if ('configuration' in reply) return reply.configuration.get('identity');
        return reply.reason === 'HELPER_INVALID' ? name : reply.reason;
      }),
    );
    expect(answers).toEqual(asked);
  });

  test('is checked in a dry run too', async () => {
    const helper = await persistentNode(`answer({ identity: 'n1' });`);
    const never = new AbortController().signal;
    const { verdict } = await helper.dryRun(Buffer.from('{"identity":"n2"}'), never, 'n2' as Identity);
    expect(verdict).toMatchObject({ kind: 'FAILED', reason: 'HELPER_INVALID' });
    await untilNoProcesses();
    expect(await ask(helper, named('n1'))).toMatchObject({ msg: '' });
  });
});

describe('a helper that does not reply', () => {
  test('in time is killed with its process group and replaced', async () => {
    const helper = await persistent(
      `read -r line; answer "$$ 1"; read -r line; echo thinking >&2; sleep 600 & sleep 600`,
      { timeoutMs: 2_500 },
    );
    const first = await counted(helper);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_TIMEOUT',
      message: expect.stringMatching(/2\.5s.*thinking/),
    });
    await untilNoProcesses();
    expect((await counted(helper)).pid).not.toBe(first.pid);
  });

  test('in time has its late reply discarded', async () => {
    const helper = await persistent(
      `if mkdir "$FOLDER/first" 2>/dev/null; then read -r line; sleep 2.2; echo '{"msg":"late"}'; fi; ${counting}`,
      { timeoutMs: 2_000 },
    );
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_TIMEOUT' });
    for (const n of [1, 2]) expect((await counted(helper)).n).toBe(n);
  });

  test('because it waits for EOF, as an exec helper does, fails with a hint about helper_mode', async () => {
    const helper = await persistent(`cat >/dev/null; answer`, { timeoutMs: 400 });
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_TIMEOUT',
      message: expect.stringMatching(/400ms.*helper_mode/),
    });
    await untilNoProcesses();
  });

  test('because it does not read its input does not block other requests', async () => {
    const helper = await persistent(
      `if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600; fi; while read -r line; do answer; done`,
      { timeoutMs: 4_000, concurrency: 2 },
    );
    const stuck = ask(helper, inputOf(1_000_000));
    await untilSleeping(1);
    for (let i = 0; i < 5; i += 1) expect(await ask(helper)).toMatchObject({ msg: '' });
    expect(helper.busy).toBe(1);
    expect(await stuck).toMatchObject({ reason: 'HELPER_TIMEOUT' });
  });

  test('before its run is aborted is killed with its process group and replaced', async () => {
    const helper = await persistent(
      `while read -r line; do if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600 & sleep 600; fi; answer; done`,
    );
    const controller = new AbortController();
    const asked = ask(helper, inputOf(), controller.signal);
    await untilSleeping(2);
    controller.abort(new Error('superseded'));
    await expect(asked).rejects.toThrow('superseded');
    expect(helper.busy).toBe(0);
    await untilNoProcesses();
    expect(await ask(helper)).toMatchObject({ msg: '' });
  });
});

describe('a helper that exits', () => {
  test('after some replies fails no node', async () => {
    const helper = await persistent(`for n in 1 2; do read -r line; answer "$$ $n"; done`, {
      concurrency: 2,
    });
    const answers = await Promise.all(Array.from({ length: 12 }, () => counted(helper)));
    expect(new Set(answers.map(({ pid }) => pid)).size).toBeGreaterThanOrEqual(6);
    expect(logged('warn')).toEqual([]);
    expect((await messages('info', 3))[0]).toMatch(/code 0/);
  });

  test('while idle is replaced on demand, with a warning', async () => {
    const helper = await persistent(
      `read -r line; answer "$$ 1"; sleep 0.1; echo "lost the database" >&2; exit 3`,
    );
    const first = await counted(helper);
    await untilNoProcesses();
    await messages('warn', 1);
    expect(logged('warn')).toMatchObject([
      {
        msg: expect.stringContaining('code 3'),
        stderr: 'lost the database\n',
      },
    ]);
    expect((await counted(helper)).pid).not.toBe(first.pid);
  });

  test('on a request has that request retried once on a new process', async () => {
    const helper = await persistent(
      `echo start >>"$FOLDER/starts"; n=0
       while read -r line; do
         case $line in *poison*) echo "cannot bear it" >&2; exit 4;; esac
         n=$((n + 1)); answer "$$ $n"
       done`,
    );
    await counted(helper);
    const { inventory, ...node } = inputOf();
    const poison = { ...node, inventory: { ...inventory, version: 'poison' } };
    expect(await ask(helper, poison)).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/code 4.*cannot bear it/),
    });
    expect((await harness.file('starts')).trim().split('\n')).toHaveLength(2);
    expect(await ask(helper, poison)).toMatchObject({ reason: 'HELPER_EXIT' });
    expect((await harness.file('starts')).trim().split('\n')).toHaveLength(3);
    expect((await counted(helper)).n).toBe(1);
    expect(logged('warn').map(({ msg }) => msg)).toEqual([expect.stringContaining('code 4')]);
  });

  test('immediately with code 0 fails with a hint about helper_mode', async () => {
    expect(await ask(await persistent('cat </dev/null'))).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/code 0.*helper_mode/),
    });
    expect(await ask(await persistent(`printf '{"msg":"no line end"}'`))).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/code 0.*helper_mode/),
    });
  });

  test('in the middle of a reply is HELPER_EXIT and is not retried', async () => {
    const helper = await persistent(
      `echo start >>"$FOLDER/starts"; read -r line; answer; read -r line; printf '{"msg":'; kill -SEGV $$`,
    );
    await ask(helper);
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringContaining('SIGSEGV'),
    });
    expect(await harness.file('starts')).toBe('start\n');
  });

  test('with an error code is HELPER_EXIT with the tail of stderr', async () => {
    const helper = await persistent(
      `head -c 9000 /dev/zero | tr '\\0' x >&2; echo 'no such host' >&2; exit 7`,
    );
    const failure = await ask(helper);
    expect(failure).toMatchObject({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/code 7.*x+no such host/),
    });
    expect('message' in failure && failure.message.length).toBeLessThan(2_200);
  });

  test('while a child holds its pipes fails without waiting for the timeout', async () => {
    const helper = await persistent('sleep 600 & exit 3', { timeoutMs: 60_000 });
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringContaining('code 3'),
    });
    await untilNoProcesses();
  });

  test('while a process outside its group holds its pipes fails and frees its slot', async () => {
    const helper = await persistent(`setsid sleep 600 & read -r line; exit 3`, { timeoutMs: 60_000 });
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_EXIT' });
    expect(helper.busy).toBe(0);
  });

  test('because the program is missing is HELPER_NOT_FOUND for each request', async () => {
    const helper = harness.helper(['/no/such/helper'], { mode: 'persistent' });
    for (let i = 0; i < 2; i += 1) {
      expect(await ask(helper)).toEqual({
        reason: 'HELPER_NOT_FOUND',
        message: expect.stringContaining('/no/such/helper'),
      });
    }
  });
});

describe('a helper that closes', () => {
  test('stdin has its reply accepted and is then replaced', async () => {
    const helper = await persistent(`read -r line; exec <&-; answer "$$ 1"; sleep 600`);
    const [first, second] = [await counted(helper), await counted(helper)];
    expect(first.pid).not.toBe(second.pid);
    expect(await messages('warn', 1)).toEqual([expect.stringMatching(/standard input|stdin/)]);
  });

  test('stdin before reading an input larger than the pipe buffer is HELPER_EXIT', async () => {
    const helper = await persistent('exec <&-; sleep 600', { timeoutMs: 60_000 });
    expect(await ask(helper, inputOf(1_000_000))).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/(standard input|stdin).*helper_mode/),
    });
    await untilNoProcesses();
  });

  test('stdout is HELPER_EXIT', async () => {
    const helper = await persistent('read -r line; exec >&-; sleep 600', { timeoutMs: 60_000 });
    expect(await ask(helper)).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringMatching(/(standard output|stdout).*helper_mode/),
    });
    await untilNoProcesses();
  });
});

test('100 MB on stderr are not buffered, and the process is reused', async () => {
  const helper = await persistent(
    `n=0; while read -r line; do n=$((n + 1)); head -c 100000000 /dev/zero >&2; answer "$$ $n"; done`,
  );
  const grown = await growthMb(async () => {
    const first = await counted(helper);
    expect(await counted(helper)).toEqual({ pid: first.pid, n: 2 });
  });
  expect(grown).toBeLessThan(50);
  expect(await residentMb(await spawnerPid(), 'VmHWM')).toBeLessThan(150);
});

describe('shutdown', () => {
  test('closes stdin, then kills the processes that keep running', async () => {
    const helper = await persistent(
      `trap '' TERM INT HUP
       while read -r line; do sleep 0.1; answer; done; echo bye >>"$FOLDER/ends"
       if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600 & sleep 600; fi`,
      { concurrency: 2 },
    );
    await Promise.all([ask(helper), ask(helper)]);
    await helper.close();
    expect(await harness.file('ends')).toBe('bye\nbye\n');
    expect(await harness.spawners()).toEqual([]);
    await untilNoProcesses();
    expect(logged('warn')).toEqual([]);
    expect(await ask(helper)).toMatchObject({ reason: 'HELPER_EXIT' });
  });

  test('kills a busy process', async () => {
    const helper = await persistent('read -r line; sleep 600 & sleep 600');
    const asked = ask(helper);
    await untilSleeping(2);
    await helper.close();
    expect(await asked).toEqual({
      reason: 'HELPER_EXIT',
      message: expect.stringContaining('stopping'),
    });
    await untilNoProcesses();
  });

  test.each(['busy', 'idle'])('ends a helper that is %s when the service is killed', async (state) => {
    const script = await harness.script(
      state === 'busy'
        ? 'read -r line; sleep 600 & sleep 600'
        : `${shellAnswer}; read -r line; sleep 600 & answer; trap '' PIPE; sleep 600`,
    );
    const program = fileURLToPath(new URL('./helper-service.ts', import.meta.url));
    const service = spawn(process.execPath, [program, script, 'persistent'], {
      env: harness.env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    if (state === 'idle') await once(service.stdout, 'data');
    await untilSleeping(2);
    service.kill('SIGKILL');
    await once(service, 'exit');
    await untilNoProcesses();
    await eventually(
      () => harness.spawners(),
      (spawners) => spawners.length === 0,
    );
  });

  test('of the spawner ends idle helpers, which are then replaced', async () => {
    const helper = await persistent(`read -r line; answer "$$ 1"; sleep 600 & sleep 600`);
    const first = await counted(helper);
    process.kill(await spawnerPid(), 'SIGKILL');
    await untilNoProcesses();
    expect((await counted(helper)).pid).not.toBe(first.pid);
  });

  test('of the spawner ends a busy helper, and the request is retried', async () => {
    const helper = await persistent(
      `while read -r line; do if mkdir "$FOLDER/first" 2>/dev/null; then sleep 600; fi; answer; done`,
    );
    const asked = ask(helper);
    await untilSleeping(1);
    process.kill(await spawnerPid(), 'SIGKILL');
    expect(await asked).toMatchObject({ msg: '' });
  });
});
