// Runs a third-party server as a child process.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { until } from '../../../cli/demo/launch/until.ts';

const maxOutputLength = 8_000;

export interface ServerOptions {
  /** The server's home directory. It inherits only the PATH, so it finds no proxy or credentials of the user. */
  readonly home: string;
  /** Receives the latest output. A rejection counts as false. */
  isReady(output: string): Promise<boolean>;
}

export interface ServerProcess {
  /** Kills the server and waits for its exit. It is idempotent. */
  stop(): Promise<void>;
}

/** Does not run the program, because kubectl may dial its default server even to reject a flag. */
export function isOnPath(program: string): boolean {
  const directories = process.env.PATH?.split(delimiter) ?? [];
  return directories.some((directory) => existsSync(join(directory, program)));
}

/** @throws Error with the server's output, if it exits or is not ready within two minutes */
export async function startServer(
  program: string,
  args: readonly string[],
  { home, isReady }: ServerOptions,
): Promise<ServerProcess> {
  const child = spawn(program, args, {
    env: { PATH: process.env.PATH, HOME: home },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  const record = (chunk: unknown): void => {
    output = `${output}${chunk}`.slice(-maxOutputLength);
  };
  child.stdout.on('data', record);
  child.stderr.on('data', record);
  child.on('error', record);
  const exited = new AbortController();
  const closed = new Promise((resolve) => child.once('close', resolve)).then(() => exited.abort());
  const kill = (): void => void child.kill('SIGKILL');
  process.once('exit', kill);

  async function stop(): Promise<void> {
    process.off('exit', kill);
    kill();
    await closed;
  }

  try {
    const limits = { timeoutMs: 120_000, everyMs: 200, signal: exited.signal };
    await until(() => isReady(output).catch(() => false), { what: program, ...limits });
    return { stop };
  } catch (cause) {
    await stop();
    throw new Error(`${program} did not become ready:\n${output}`, { cause });
  }
}
