// Tests the spawner's process start-up and pipe pool with real processes.

import { spawn } from 'node:child_process';
import { expect, test } from 'vitest';
import { PipePool } from '../../services/provisioner/content/helper/spawner/pipes.ts';
import { startProgram } from '../../services/provisioner/content/helper/spawner/program.ts';
import type { ProgramReport, Setup } from '../../services/provisioner/content/helper/spawner/protocol.ts';
import { systemClock } from '../../shared/async/clock.ts';

function setupOf(script: string): Setup {
  return {
    mode: 'exec',
    command: ['/bin/sh', '-c', script],
    codeFiles: [],
    env: { PATH: process.env.PATH ?? '' },
    timeoutMs: 5_000,
    maxOutputBytes: 1_000,
  };
}

const noGroups = { started: () => {}, gone: () => {} };

function run(script: string, pool?: PipePool): Promise<{ output: string; report: ProgramReport }> {
  let output = '';
  return new Promise((resolve, reject) => {
    const start = async () => {
      await startProgram(setupOf(script), Buffer.from('hello'), await pool?.take(), systemClock, noGroups, {
        output: (chunk) => {
          output += chunk.toString();
        },
        ended: (report) => resolve({ output, report }),
      });
    };
    start().catch(reject);
  });
}

test('a program runs if named pipes are unavailable', async () => {
  const { output, report } = await run('cat; echo note >&2');
  expect(output).toBe('hello');
  expect(report).toEqual({
    end: { kind: 'EXITED', code: 0, signal: null },
    stderr: 'note\n',
    stderrBytes: 5,
  });
});

test('pipes are drained and reused', async () => {
  const errors: string[] = [];
  const pool = new PipePool((why) => errors.push(why));
  const seen = new Set<string>();
  for (let i = 0; i < 20; i += 1) {
    // The program leaves its input unread and prints the name of its stdin pipe.
    const { output } = await run('readlink /proc/self/fd/0', pool);
    seen.add(output);
  }
  expect(seen.size).toBeLessThanOrEqual(12);
  expect((await run('cat', pool)).output).toBe('hello');
  expect(errors).toEqual([]);
});

test('a pipe that another process still holds is not reused', async () => {
  const pool = new PipePool(() => {});
  const first = await pool.take();
  const inode = async (fd: number) => {
    const { output } = await run(`readlink /proc/${process.pid}/fd/${fd}`);
    return output;
  };
  if (first === undefined) throw new Error('no pipes');
  const held = await Promise.all(first.childFds.map(inode));
  const holder = spawn('/bin/sleep', ['600'], { stdio: [...first.childFds] });
  first.closeChildFds();
  first.release('used');
  const taken: string[] = [];
  for (let i = 0; i < 5; i += 1) {
    const next = await pool.take();
    taken.push(...(await Promise.all((next?.childFds ?? []).map(inode))));
  }
  holder.kill('SIGKILL');
  expect(taken).toHaveLength(15);
  expect(taken.filter((name) => held.includes(name))).toEqual([]);
});
