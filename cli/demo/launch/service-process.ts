// Runs a service from dist/ as a child process, with its output in a log file. The child stops when the launcher
// exits (see follow-launcher.ts).

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { builtFile, entryPoint, nodeOptions, type ServiceName, serviceEnvironment } from './programs.ts';

/** How a process ended: its exit code, or the signal that ended it. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ServiceProcess {
  readonly service: ServiceName;
  readonly pid: number;
  /** Standard output and standard error, appended across restarts. */
  readonly logFile: string;
  /** Undefined while the process is running. */
  readonly exit: Exit | undefined;
  /** Resolves when the process has ended. */
  readonly exited: Promise<Exit>;
  /** Sends a signal and resolves when the process has ended. */
  end(signal: NodeJS.Signals): Promise<Exit>;
}

export interface LaunchOptions {
  readonly service: ServiceName;
  readonly args: readonly string[];
  /** Default: the environment of this process. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  readonly logFile: string;
}

/** A service exited unexpectedly. The message includes the exit status and the end of its log. */
export class ServiceEndedError extends Error {
  override readonly name = 'ServiceEndedError';

  constructor({ service, exit, logFile }: ServiceProcess) {
    super(
      `${service} exited with ${exit?.code ?? exit?.signal}; the end of its log:\n${lastLines(logFile, 5)}\n(${logFile})`,
    );
  }
}

/** Starts a service. Throws if the project is not built or the process cannot be spawned. */
export async function launch(options: LaunchOptions): Promise<ServiceProcess> {
  const output = openSync(options.logFile, 'a');
  const follow = pathToFileURL(builtFile('cli/demo/launch/follow-launcher.js')).href;
  const program = [...nodeOptions(options.service), '--import', follow, entryPoint(options.service)];
  const child = spawn(process.execPath, [...program, ...options.args], {
    // In a separate process group, Ctrl-C reaches only the launcher, which then stops the services in order.
    detached: true,
    env: { ...serviceEnvironment(options.service), ...(options.env ?? process.env) },
    stdio: ['pipe', output, output],
  });
  closeSync(output);
  let exit: Exit | undefined;
  const exited = new Promise<Exit>((resolve) => {
    child.once('exit', (code, signal) => {
      exit = { code, signal };
      resolve(exit);
    });
  });
  const pid = await started(child);
  return {
    service: options.service,
    pid,
    logFile: options.logFile,
    get exit() {
      return exit;
    },
    exited,
    end: (signal) => {
      child.kill(signal);
      return exited;
    },
  };
}

function started(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('spawn', () => resolve(child.pid ?? -1));
  });
}

function lastLines(file: string, count: number): string {
  return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-count).join('\n');
}
