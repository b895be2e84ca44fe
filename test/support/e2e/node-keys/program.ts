// Runs a program with its log in a file: as a process of its own, or inside the test's process.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { builtFile } from '../../../../cli/demo/launch/programs.ts';
import { until } from '../../../../cli/demo/launch/until.ts';
import { type Logger, loggerTo } from '../../../../shared/telemetry/logger.ts';

export type CreateApp = (log: Logger) => Promise<{ stop(): Promise<void> }>;

/** Polls until `poll` returns something other than undefined or false. A restarting service may fail a poll. */
export async function eventually<T>(
  what: string,
  poll: () => Promise<T | undefined | false> | T | undefined | false,
): Promise<T> {
  let cause: unknown;
  const attempt = async () => {
    try {
      return await poll();
    } catch (error) {
      cause = error;
      return undefined;
    }
  };
  return await until<T>(attempt, {
    what,
    timeoutMs: 120_000,
    everyMs: 200,
  }).catch(({ message }: Error) => {
    throw new Error(message, { cause });
  });
}

export class Program {
  /** Resolves to a process's exit code. */
  exited: Promise<number | null> | undefined;
  /** The signal is ignored by an embedded program, which always stops gracefully. */
  end!: (signal?: NodeJS.Signals) => Promise<unknown>;
  readonly #logFile: string;
  readonly #logStart: number;

  private constructor(logFile: string) {
    this.#logFile = logFile;
    appendFileSync(logFile, '');
    this.#logStart = statSync(logFile).size;
  }

  /** Skips the `slipway` command, which would start the provisioner as a child that SIGKILL does not reach. */
  static spawn(logFile: string, [service, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Program {
    const program = new Program(logFile);
    const output = openSync(logFile, 'a');
    const follow = pathToFileURL(builtFile('cli/demo/launch/follow-launcher.js')).href;
    const child = spawn(
      process.execPath,
      ['--import', follow, builtFile(`services/${service}/main.js`), ...args],
      {
        stdio: ['pipe', output, output],
        env: { ...process.env, ...env },
      },
    );
    closeSync(output);
    const exited = once(child, 'exit').then(([code]) => code);
    program.exited = exited;
    program.end = (signal = 'SIGKILL') => {
      child.kill(signal);
      return exited;
    };
    return program;
  }

  /** Saves the second or two that a new process needs to load its modules. */
  static async embed(logFile: string, create: CreateApp): Promise<Program> {
    const program = new Program(logFile);
    const destination = { write: (line: string) => appendFileSync(logFile, line) };
    const app = await create(loggerTo(destination, { service: 'node', site: 'default', level: 'info' }));
    let stopped: Promise<void> | undefined;
    program.end = () => (stopped ??= app.stop());
    return program;
  }

  get output(): string {
    return readFileSync(this.#logFile).subarray(this.#logStart).toString();
  }

  async logged(pattern: RegExp): Promise<void> {
    await eventually(`${pattern} in ${this.#logFile}`, () => pattern.test(this.output));
  }
}
