// Tests the pool of persistent helper processes with a fake clock, and replays the helper reply vectors through it.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import * as z from 'zod';
import { interpretHelperResult } from '../../services/provisioner/content/helper/interpret-result.ts';
import { CoprocessPool } from '../../services/provisioner/content/helper/spawner/persistent/pool.ts';
import { PipePool } from '../../services/provisioner/content/helper/spawner/pipes.ts';
import type {
  ProcessLoss,
  ProgramReport,
  Setup,
} from '../../services/provisioner/content/helper/spawner/protocol.ts';
import { HelperError } from '../../services/provisioner/model/helper.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { ask, eventually, HelperHarness, inputOf } from './helper-support.ts';

let harness: HelperHarness;

beforeEach(async () => {
  harness = await HelperHarness.open();
});

afterEach(async () => {
  await harness.close();
});

interface PoolResult {
  readonly output: string;
  readonly report: ProgramReport;
}

/** Creates a pool that runs the script, and records its process starts and losses. */
async function createPool(body: string, clock: FakeClock, pipes = new PipePool(() => {})) {
  const started: number[] = [];
  const losses: Array<ProcessLoss | undefined> = [];
  const setup: Setup = {
    mode: 'persistent',
    command: [await harness.script(body)],
    codeFiles: [],
    env: Object.fromEntries(Object.entries(harness.env).map(([name, value]) => [name, value ?? ''])),
    timeoutMs: 5_000,
    maxOutputBytes: 1_000,
  };
  const pool = new CoprocessPool(setup, pipes, clock, {
    started: (pid) => started.push(pid),
    gone: (_pid, loss) => losses.push(loss),
  });
  const send = (line = '{}\n', valid = true): Promise<PoolResult> => {
    let output = '';
    return new Promise((resolve, reject) => {
      const events = {
        output: (chunk: Buffer) => {
          output += chunk.toString();
        },
        ended: (report: ProgramReport, release?: (valid: boolean) => void) => {
          release?.(valid);
          resolve({ output, report });
        },
      };
      pool.start(Buffer.from(line), events).catch(reject);
    });
  };
  return { pool, started, losses, send };
}

const answered = { kind: 'ANSWERED' };

test('output within 2 ms of a reply is not taken as the reply to the next request', async () => {
  const clock = new FakeClock();
  const { pool, started, losses, send } = await createPool(
    `read -r line; echo answer
     if mkdir "$FOLDER/first" 2>/dev/null; then
       until [ -e "$FOLDER/go" ]; do sleep 0.01; done; echo again
     fi; sleep 600`,
    clock,
  );
  expect(await send()).toMatchObject({ output: 'answer', report: { end: answered } });
  await clock.advance(1);
  const next = send();
  await writeFile(join(harness.folder, 'go'), '');
  await eventually(
    async () => losses,
    ({ length }) => length === 1,
  );
  expect(losses).toMatchObject([{ cause: { kind: 'PROTOCOL_ERROR' }, hadRequest: false, answered: 1 }]);
  expect(started).toHaveLength(1);
  await clock.advance(1);
  expect(await next).toMatchObject({ output: 'answer', report: { end: answered } });
  expect(started).toHaveLength(2);
  const closed = pool.close();
  await clock.advance(1_000);
  await closed;
});

test('waits out the quiet period after a reply instead of starting another process', async () => {
  const clock = new FakeClock();
  const { pool, started, send } = await createPool('while read -r line; do echo "$line"; done', clock);
  expect(await send('one\n')).toMatchObject({ output: 'one' });
  const next = send('two\n');
  await clock.advance(2);
  expect(await next).toMatchObject({ output: 'two' });
  expect(started).toHaveLength(1);
  await pool.close();
});

test('replaces a process whose reply was rejected', async () => {
  const clock = new FakeClock();
  const { pool, started, losses, send } = await createPool(
    'while read -r line; do echo "$line"; done',
    clock,
  );
  await send('one\n', false);
  await clock.advance(2);
  expect(await send('two\n')).toMatchObject({ output: 'two' });
  expect(started).toHaveLength(2);
  await eventually(
    async () => losses,
    ({ length }) => length === 1,
  );
  // The failed run already reports the error, so no loss is recorded.
  expect(losses).toEqual([undefined]);
  await pool.close();
});

test('does not reuse a process until its reply has been validated', async () => {
  const clock = new FakeClock();
  const { pool, started, send } = await createPool('while read -r line; do echo "$line"; done', clock);
  const first = await new Promise<(valid: boolean) => void>((resolve, reject) => {
    const ended = (_report: ProgramReport, release?: (valid: boolean) => void) => {
      if (release !== undefined) resolve(release);
    };
    pool.start(Buffer.from('one\n'), { output: () => {}, ended }).catch(reject);
  });
  await clock.advance(2);
  expect(await send('two\n')).toMatchObject({ output: 'two' });
  expect(started).toHaveLength(2);
  first(true);
  await clock.advance(2);
  await Promise.all([send('three\n'), send('four\n')]);
  expect(started).toHaveLength(2);
  await pool.close();
});

test('a retry on a new process keeps the original deadline', async () => {
  const clock = new FakeClock();
  const { pool, started, losses, send } = await createPool(
    `if mkdir "$FOLDER/first" 2>/dev/null; then
       read -r line; echo '{}'; read -r line; exit 0
     fi; touch "$FOLDER/second"; sleep 600`,
    clock,
  );
  await send();
  await clock.advance(2);
  const late = send();
  await clock.advance(4_000);
  await eventually(
    async () => started,
    ({ length }) => length === 2,
  );
  await clock.advance(1_000);
  expect((await late).report.end).toEqual({ kind: 'TIMED_OUT', answered: 0 });
  expect(losses[0]).toMatchObject({ cause: { kind: 'EXITED', code: 0 }, hadRequest: true, answered: 1 });
  await pool.close();
});

test('works if named pipes are unavailable', async () => {
  const clock = new FakeClock();
  const none = { take: async () => undefined } as unknown as PipePool;
  const { pool, send } = await createPool('while read -r line; do echo "$line"; done', clock, none);
  for (const line of ['one', 'two']) {
    const reply = send(`${line}\n`);
    await clock.advance(2);
    expect(await reply).toMatchObject({ output: line, report: { end: answered } });
  }
  await pool.close();
});

const vectorsFile = fileURLToPath(new URL('../vectors/helper-replies.json', import.meta.url));
const shape = z.object({
  vectors: z.array(z.object({ name: z.string(), stdout: z.string(), exit_code: z.number().nullable() })),
});

test('interprets each reply vector as exec mode does', async () => {
  const { vectors } = shape.parse(JSON.parse(await readFile(vectorsFile, 'utf8')));
  // Empty output and exit codes have no equivalent in a persistent helper's reply.
  const applicable = vectors.filter(({ stdout, exit_code }) => exit_code === 0 && stdout.trim() !== '');
  expect(applicable.length).toBeGreaterThan(20);
  const script = await harness.script(
    `#!${process.execPath}
     const { vectors } = JSON.parse(require('node:fs').readFileSync(${JSON.stringify(vectorsFile)}, 'utf8'));
     require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
       const { name } = JSON.parse(JSON.parse(line).inventory).facts;
       const { stdout } = vectors.find((vector) => vector.name === name);
       const named = stdout.replace(/^[ \\t\\r\\n]*\\{(\\s*\\})?/, (_, end) => '{"identity":"n1.example.net"' + (end ?? ','));
       process.stdout.write(named.replace(/\\n$/, '') + '\\n');
     });`,
  );
  const helper = harness.helper([script], { mode: 'persistent', log: silentLogger() });
  const { inventory, ...node } = inputOf();
  for (const { name, stdout } of applicable) {
    const got = await ask(helper, {
      ...node,
      inventory: { ...inventory, factsJson: JSON.stringify({ name }) },
    });
    const expected = inExecMode(stdout);
    if ('reason' in expected) expect(got, name).toMatchObject(expected);
    else expect(got, name).toEqual(expected);
  }
});

function inExecMode(stdout: string) {
  const end = { kind: 'EXITED', code: 0, signal: null } as const;
  try {
    return interpretHelperResult({ end, stdout: Buffer.from(stdout), stderr: '', timeoutMs: 1_000 });
  } catch (error) {
    if (error instanceof HelperError) return { reason: error.reason };
    throw error;
  }
}
