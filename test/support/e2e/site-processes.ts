// Starts built programs and other processes for a site of `slipway init`, and stops them after the test.

import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { builtFile } from '../../../cli/demo/launch/programs.ts';

export interface TestProcess {
  /** Standard output and standard error so far. */
  output(): string;
  readonly exitCode: Promise<number | null>;
  /** Signals the process and its children, and waits for it to exit. */
  stop(signal?: NodeJS.Signals): Promise<unknown>;
}

export function startProcess(
  program: string,
  args: readonly string[],
  options: SpawnOptions = {},
): TestProcess {
  const env = { ...process.env, ...options.env };
  const child = spawn(program, args, { ...options, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  const exitCode = once(child, 'close').then(([code]) => code);
  const stop = (signal: NodeJS.Signals = 'SIGTERM') => {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
      process.kill(-child.pid, signal);
    return exitCode;
  };
  onTestFinished(async ({ task }) => {
    await stop();
    if (task.result?.state === 'fail') process.stderr.write(`${args.join(' ')}:\n${output.slice(-1_500)}\n`);
  });
  return { output: () => output, exitCode, stop };
}

export function startSlipway(args: readonly string[], env: Record<string, string> = {}): TestProcess {
  return startProcess(process.execPath, [builtFile('cli/main.js'), ...args], { env });
}

/** Starts discovery, the provisioner or the agent with its file in the directory. */
export function startService(
  program: string,
  directory: string,
  env: Record<string, string> = {},
): TestProcess {
  return startSlipway([program, '--config', join(directory, `${program}.yaml`)], env);
}
