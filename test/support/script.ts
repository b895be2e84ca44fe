// Runs a TypeScript snippet in a child process, for tests of exit codes and signals.

import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

/** The message that a service logs once it is running. */
export const started = 'started';

export interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** The messages of all JSON log lines. */
  readonly messages: readonly string[];
}

export interface Script {
  /** Resolves with the first log line that has this message. Rejects if the process exits without logging it. */
  line(message: string): Promise<Record<string, unknown>>;
  kill(signal: NodeJS.Signals): void;
  end(): Promise<Ended>;
}

/**
 * Starts a script that logs to standard output.
 *
 * @param options command-line arguments, and environment variables in addition to PATH
 */
export function runScript(
  source: string,
  options: { readonly args?: readonly string[]; readonly env?: NodeJS.ProcessEnv } = {},
): Script {
  // `node -e` has no script path in process.argv, so insert a placeholder.
  const nodeArgs = ['--input-type=module', '-e', `process.argv.splice(1, 0, 'script');${source}`];
  const child = spawn(process.execPath, [...nodeArgs, '--', ...(options.args ?? [])], {
    env: { PATH: process.env.PATH, ...options.env },
    stdio: ['ignore', 'pipe', 'pipe'],
    // A script that hangs must not outlive the test that started it.
    timeout: 30_000,
    killSignal: 'SIGKILL',
  });
  const output = { stdout: '', stderr: '' };
  const lines: Record<string, unknown>[] = [];
  const waiting = new Set<() => void>();
  child.stderr.on('data', (chunk: Buffer) => {
    output.stderr += chunk.toString();
  });
  createInterface({ input: child.stdout }).on('line', (line) => {
    output.stdout += `${line}\n`;
    if (line.startsWith('{')) lines.push(JSON.parse(line));
    for (const check of waiting) check();
  });
  const code = exitOf(child);
  return {
    line: (message) =>
      new Promise((resolve, reject) => {
        const check = () => {
          const found = lines.find((line) => line.msg === message);
          if (found !== undefined) resolve(found);
        };
        waiting.add(check);
        check();
        void code.then(() => {
          check();
          reject(new Error(`ended without "${message}": ${output.stdout}${output.stderr}`));
        });
      }),
    kill: (signal) => child.kill(signal),
    end: async () => ({ code: await code, ...output, messages: lines.map((line) => String(line.msg)) }),
  };
}

/** Resolves when the process has exited and all its output has been read. */
function exitOf(child: ChildProcess): Promise<number | null> {
  return new Promise((resolve) => child.on('close', resolve));
}
