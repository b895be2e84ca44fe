import { expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { FakeClock, settle } from '../../../../test/support/fakes/fake-clock.ts';
import { type FakeProgram, FakeProgramRunner } from '../../../../test/support/fakes/fake-program-runner.ts';
import type { HelperInput } from '../../model/helper.ts';
import { type HelperObservation, helperEnvironment, SiteHelper } from './site-helper.ts';
import type { HelperMode } from './spawner/protocol.ts';

const input: HelperInput = {
  identity: 'n1.example.net' as Identity,
  inventory: {
    version: '',
    upgradable: false,
    agents: [],
    classes: [],
    collectives: [],
    mainCollective: '',
    dataPlugins: [],
    machinesJson: '[]',
    factsJson: '{}',
  },
};
const exited = { kind: 'EXITED', code: 0, signal: null } as const;
const never = new AbortController().signal;

function setUp(concurrency = 1, mode: HelperMode = 'exec') {
  const runner = new FakeProgramRunner();
  const clock = new FakeClock();
  const observed: HelperObservation[] = [];
  const helper = new SiteHelper(
    {
      command: ['/no/such/helper'],
      mode,
      timeoutMs: 10_000,
      concurrency,
      env: {},
      clock,
      log: silentLogger(),
      observe: (observation) => observed.push(observation),
    },
    { PATH: '/usr/bin' },
    runner,
  );
  /** Returns the nth program that was started, counting from 1. */
  const program = async (n: number): Promise<FakeProgram> => {
    await settle();
    const found = runner.started[n - 1];
    if (found === undefined) throw new Error(`only ${runner.started.length} programs were started`);
    return found;
  };
  return { helper, runner, clock, observed, program };
}

test('passes the input to the helper and returns its reply', async () => {
  const { helper, program } = setUp();
  const reply = helper.ask(input, never);
  const helperProgram = await program(1);
  expect(JSON.parse(helperProgram.input)).toMatchObject({ identity: 'n1.example.net' });
  helperProgram.end(exited, '{"configuration":{"a":"b"}}');
  expect((await reply).configuration).toEqual(new Map([['a', 'b']]));
});

test('calls onStart when a slot is acquired', async () => {
  const { helper, program } = setUp();
  const order: string[] = [];
  const first = helper.ask(input, never, { onStart: () => order.push('first starts') });
  const second = helper.ask(input, never, { onStart: () => order.push('second starts') });
  await settle();
  expect(order).toEqual(['first starts']);
  expect([helper.busy, helper.waiting]).toEqual([1, 1]);
  (await program(1)).end(exited, '{}');
  await first;
  (await program(2)).end(exited, '{}');
  await second;
  expect(order).toEqual(['first starts', 'second starts']);
  expect([helper.busy, helper.waiting]).toEqual([0, 0]);
});

test('releases the slot when the helper fails', async () => {
  const { helper, program } = setUp();
  const first = helper.ask(input, never);
  (await program(1)).end({ kind: 'TIMED_OUT' });
  await expect(first).rejects.toMatchObject({ reason: 'HELPER_TIMEOUT' });
  const second = helper.ask(input, never);
  (await program(2)).end(exited, '{}');
  await second;
});

test('kills the helper on abort and rejects with the abort reason', async () => {
  const { helper, observed } = setUp();
  const controller = new AbortController();
  const pending = helper.ask(input, controller.signal);
  await settle();
  controller.abort(new Error('superseded'));
  await expect(pending).rejects.toThrow('superseded');
  expect(helper.busy).toBe(0);
  expect(observed).toEqual([]);
});

test('starts no helper if aborted while waiting for a slot', async () => {
  const { helper, runner } = setUp();
  void helper.ask(input, never);
  const controller = new AbortController();
  const pending = helper.ask(input, controller.signal);
  await settle();
  controller.abort(new Error('paused'));
  await expect(pending).rejects.toThrow('paused');
  expect(runner.started).toHaveLength(1);
});

test('retries exactly once if the spawner dies', async () => {
  const { helper, program, runner } = setUp();
  const retried = helper.ask(input, never);
  (await program(1)).lose();
  (await program(2)).end(exited, '{}');
  await retried;
  const failed = helper.ask(input, never);
  (await program(3)).lose();
  (await program(4)).lose();
  await expect(failed).rejects.toMatchObject({
    reason: 'HELPER_EXIT',
    message: 'the helper was killed: the spawner ended (SIGKILL)',
  });
  expect(runner.started).toHaveLength(4);
});

test('records the duration and failure reason of each call', async () => {
  const { helper, program, clock, observed } = setUp();
  const first = helper.ask(input, never);
  const second = helper.ask(input, never);
  const firstProgram = await program(1);
  await clock.advance(300);
  firstProgram.end(exited, '{}');
  await first;
  const secondProgram = await program(2);
  await clock.advance(200);
  secondProgram.end(exited, '');
  await expect(second).rejects.toMatchObject({ reason: 'HELPER_EMPTY' });
  expect(observed).toEqual([
    { durationMs: 300, reason: undefined },
    { durationMs: 200, reason: 'HELPER_EMPTY' },
  ]);
});

test('reports why the helper could not be started', async () => {
  const { helper, program } = setUp();
  const pending = helper.ask(input, never);
  (await program(1)).end({ kind: 'NOT_STARTED', code: 'ENOENT' });
  await expect(pending).rejects.toMatchObject({
    reason: 'HELPER_NOT_FOUND',
    message: 'helper /no/such/helper does not exist',
  });
});

test('removes SLIPWAY_* variables from the environment', () => {
  const env = { PATH: '/bin', SLIPWAY_TOKEN: 's3cret', SLIPWAY_: 'x', HOME: '/root', GONE: undefined };
  expect(helperEnvironment(env)).toEqual({ PATH: '/bin', HOME: '/root' });
});

test('a dry run passes the input verbatim and returns the full result', async () => {
  const { helper, clock, observed, program } = setUp();
  const dryRun = helper.dryRun(Buffer.from('{ "identity" : "n1" }'), never);
  const helperProgram = await program(1);
  expect(helperProgram.input).toBe('{ "identity" : "n1" }');
  await clock.advance(30);
  helperProgram.end(exited, '{"msg":"hello"}', 'looked up n1');
  expect(await dryRun).toMatchObject({
    verdict: { kind: 'REPLY', reply: { msg: 'hello' }, text: '{"msg":"hello"}' },
    exitCode: 0,
    stderr: 'looked up n1',
    durationMs: 30,
  });
  // Dry runs are not counted in metrics.
  expect(observed).toEqual([]);
});

test('sends a persistent helper one line per input and reports no exit code', async () => {
  const { helper, program } = setUp(1, 'persistent');
  const dryRun = helper.dryRun(Buffer.from('{\n  "identity": "n\u2028"\r\n}'), never);
  const helperProgram = await program(1);
  expect(helperProgram.input).toBe('{   "identity": "n\\u2028" }\n');
  helperProgram.end({ kind: 'ANSWERED' }, '{"msg":"hello"}');
  expect(await dryRun).toMatchObject({
    verdict: { kind: 'REPLY', text: '{"msg":"hello"}' },
    exitCode: undefined,
  });
});

test.each([
  ['{"identity":"N1.example.net"}', true, undefined],
  ['{}', false, 'HELPER_INVALID'],
  ['{', true, 'HELPER_INVALID'],
  ['', true, 'HELPER_EMPTY'],
  ['{"identity":"n2.example.net"}', false, 'HELPER_INVALID'],
])('reuses a persistent process unless its answer may be for another node: %s', async (line, fits, why) => {
  const { helper, program, observed } = setUp(1, 'persistent');
  const pending = helper.ask(input, never).catch((error: unknown) => error);
  const runProgram = await program(1);
  expect(runProgram.fits).toBeUndefined();
  runProgram.end({ kind: 'ANSWERED' }, line);
  await pending;
  expect([runProgram.fits, observed[0]?.reason]).toEqual([fits, why]);
  const dryRun = helper.dryRun(Buffer.from('{}'), never, input.identity);
  const dryRunProgram = await program(2);
  dryRunProgram.end({ kind: 'ANSWERED' }, line);
  const { verdict } = await dryRun;
  expect([dryRunProgram.fits, verdict.kind === 'FAILED' ? verdict.reason : undefined]).toEqual([fits, why]);
});

test('validates an answer and reuses the process even if the call was aborted', async () => {
  const { helper, program } = setUp(1, 'persistent');
  const aborter = new AbortController();
  const pending = helper.ask(input, aborter.signal);
  const runProgram = await program(1);
  runProgram.end({ kind: 'ANSWERED' }, '{"identity":"n1.example.net"}');
  aborter.abort(new Error('superseded'));
  await expect(pending).rejects.toThrow('superseded');
  expect(runProgram.fits).toBe(true);
});

test.each([
  [{ kind: 'EXITED', code: 3, signal: null }, '', 'HELPER_EXIT', 3],
  [{ kind: 'EXITED', code: null, signal: 'SIGSEGV' }, '', 'HELPER_EXIT', undefined],
  [exited, '[]', 'HELPER_INVALID', 0],
  [exited, '', 'HELPER_EMPTY', 0],
  [{ kind: 'TIMED_OUT' }, '', 'HELPER_TIMEOUT', undefined],
  [{ kind: 'NOT_STARTED', code: 'ENOENT' }, '', 'HELPER_NOT_FOUND', undefined],
] as const)('a dry run reports the failure: %o', async (end, stdout, reason, exitCode) => {
  const { helper, program } = setUp();
  const dryRun = helper.dryRun(Buffer.from('{}'), never);
  (await program(1)).end(end, stdout, 'oh');
  const { verdict, ...details } = await dryRun;
  expect(verdict).toMatchObject({ kind: 'FAILED', reason });
  expect(details).toMatchObject({ exitCode, stderr: 'oh' });
});

test('executes dry runs one at a time and leaves the other slots to nodes', async () => {
  const { helper, program, runner } = setUp(2);
  const dryRuns = [1, 2, 3].map(() => helper.dryRun(Buffer.from('{}'), never));
  await program(1);
  const reply = helper.ask(input, never);
  (await program(2)).end(exited, '{"configuration":{"a":"b"}}');
  await reply;
  expect(runner.started).toHaveLength(2);
  for (const n of [1, 3, 4]) (await program(n)).end(exited, '{}');
  await Promise.all(dryRuns);
});

test('kills an aborted dry run and releases its slot', async () => {
  const { helper, program } = setUp();
  const aborter = new AbortController();
  const dryRun = helper.dryRun(Buffer.from('{}'), aborter.signal);
  const helperProgram = await program(1);
  aborter.abort(new Error('gone'));
  await expect(dryRun).rejects.toThrow('gone');
  expect(helperProgram.signal.aborted).toBe(true);
  const next = helper.dryRun(Buffer.from('{}'), never);
  (await program(2)).end(exited, '{}');
  expect((await next).exitCode).toBe(0);
});
