// Tests that persistent helper processes are replaced when the helper's file changes, and that no request is lost.

import { appendFile, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { SiteHelper } from '../../services/provisioner/content/helper/site-helper.ts';
import { CoprocessPool } from '../../services/provisioner/content/helper/spawner/persistent/pool.ts';
import { PipePool } from '../../services/provisioner/content/helper/spawner/pipes.ts';
import type { ProgramReport } from '../../services/provisioner/content/helper/spawner/protocol.ts';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { ask, eventually, HelperHarness } from './helper-support.ts';

let harness: HelperHarness;
let file: string;

beforeEach(async () => {
  harness = await HelperHarness.open();
  file = join(harness.folder, 'helper');
});

afterEach(() => harness.close());

/** Returns a script that runs `work` for each request, and replies with its edition and its number of replies. */
function script(edition: string, work = ':'): string {
  return `#!/bin/sh\nn=0; while read -r line; do n=$((n + 1)); ${work}; echo "{\\"identity\\":\\"n1.example.net\\",\\"msg\\":\\"${edition} $n\\"}"; done\n`;
}

function install(path: string, text: string): Promise<void> {
  return writeFile(path, text, { mode: 0o755 });
}

async function replyOf(helper: SiteHelper): Promise<string> {
  const reply = await ask(helper);
  return 'msg' in reply ? reply.msg : reply.reason;
}

test.each([
  ['a program', () => [file] as const],
  ['a program in PATH', () => ['helper'] as const],
  ["an interpreter's script", () => ['sh', file] as const],
])('the first request after an edit of %s gets a new process', async (_name, command) => {
  const lines: string[] = [];
  const log = loggerTo({ write: (line) => lines.push(line) }, { service: 'test', site: 's', level: 'info' });
  await install(file, script('old'));
  const env = { PATH: `${process.env.PATH}:${harness.folder}` };
  const helper = harness.helper(command(), { mode: 'persistent', env, log });
  expect(await replyOf(helper)).toBe('old 1');
  await install(file, script('newer'));
  expect([await replyOf(helper), await replyOf(helper)]).toEqual(['newer 1', 'newer 2']);
  await expect
    .poll(() => lines.map((line) => JSON.parse(line)))
    .toMatchObject([{ level: 'info', event: 'helper_process_ended' }]);
  expect(await harness.programs()).toHaveLength(1);
});

test('a switch of a symbolic link above the file replaces the process', async () => {
  const at = (...names: string[]) => join(harness.folder, ...names);
  for (const edition of ['old', 'new']) {
    await mkdir(at(edition));
    await install(at(edition, 'helper'), script(edition));
  }
  await symlink('old', at('current'));
  const helper = harness.helper([at('current', 'helper')], { mode: 'persistent' });
  expect(await replyOf(helper)).toBe('old 1');
  await symlink('new', at('next'));
  await rename(at('next'), at('current'));
  expect(await replyOf(helper)).toBe('new 1');
});

test('a busy process finishes its request after a rename over the file, and gets no other', async () => {
  const waitForGo = 'touch "$FOLDER/busy"; until [ -e "$FOLDER/go" ]; do sleep 0.02; done';
  await install(file, script('old', waitForGo));
  const helper = harness.helper([file], { mode: 'persistent', concurrency: 2, timeoutMs: 60_000 });
  const inFlight = replyOf(helper);
  await expect.poll(() => harness.file('busy')).toBe('');
  await install(`${file}.new`, script('new'));
  await rename(`${file}.new`, file);
  expect(await replyOf(helper)).toBe('new 1');
  await writeFile(join(harness.folder, 'go'), '');
  expect(await inFlight).toBe('old 1');
  expect([await replyOf(helper), await replyOf(helper)]).toEqual(['new 2', 'new 3']);
});

test('a write to a data file in the command replaces nothing', async () => {
  await install(file, script('old', 'echo served >>"$1"'));
  const helper = harness.helper(['sh', file, join(harness.folder, 'requests.log')], { mode: 'persistent' });
  expect([await replyOf(helper), await replyOf(helper)]).toEqual(['old 1', 'old 2']);
});

test('a broken or deleted helper fails requests, as in exec mode, until it is repaired', async () => {
  await install(file, script('old'));
  const helper = harness.helper([file], { mode: 'persistent' });
  expect(await replyOf(helper)).toBe('old 1');
  await install(file, '#!/bin/sh\nwhile read\n');
  expect(await replyOf(helper)).toBe('HELPER_EXIT');
  await rm(file);
  expect(await replyOf(helper)).toBe('HELPER_NOT_FOUND');
  await install(file, script('new'));
  expect(await replyOf(helper)).toBe('new 1');
});

/** Returns a pool whose timeout is shorter than the wait for a changed file, and a function that sends it a request. */
async function poolWithFakeClock() {
  await install(file, script('old'));
  const clock = new FakeClock();
  const env = { HELPER_HARNESS: harness.env.HELPER_HARNESS ?? '' };
  const pool = new CoprocessPool(
    { mode: 'persistent', command: [file], codeFiles: [file], env, timeoutMs: 100, maxOutputBytes: 1_000 },
    new PipePool(() => {}),
    clock,
    { started: () => {}, gone: () => {} },
  );
  const send = async () => {
    const seen: { output: string; end?: ProgramReport['end'] } = { output: '' };
    const program = await pool.start(Buffer.from('{}\n'), {
      output: (chunk) => {
        seen.output += chunk.toString();
      },
      ended: ({ end }) => {
        seen.end = end;
      },
    });
    const result = () =>
      eventually(
        async () => seen,
        ({ end }) => end !== undefined,
      );
    return { program, result };
  };
  return { clock, send };
}

test('a request waits, outside its timeout, while the file is half written', async () => {
  const { clock, send } = await poolWithFakeClock();
  const text = script('new');
  await rm(file);
  const { result } = await send();
  await install(file, text.slice(0, 30));
  await clock.advance(500);
  await appendFile(file, text.slice(30));
  await clock.advance(500);
  await clock.advance(500);
  expect(await result()).toEqual({
    output: '{"identity":"n1.example.net","msg":"new 1"}',
    end: { kind: 'ANSWERED' },
  });
});

test('a file that keeps changing delays a request by only five seconds', async () => {
  const { clock, send } = await poolWithFakeClock();
  await install(file, script('newer'));
  const { result } = await send();
  for (let step = 0; step < 10; step++) {
    await appendFile(file, '\n');
    await clock.advance(500);
  }
  expect(await result()).toMatchObject({ output: '{"identity":"n1.example.net","msg":"newer 1"}' });
});

test('a request that is cancelled during the wait ends at once', async () => {
  const { send } = await poolWithFakeClock();
  await install(file, script('newer'));
  const { program, result } = await send();
  program.kill();
  expect(await result()).toEqual({ output: '', end: { kind: 'KILLED' } });
});
