// Support for tests with real helper processes: temporary scripts, and process and memory inspection.

import { randomUUID } from 'node:crypto';
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createHelper, type SiteHelper } from '../../services/provisioner/content/helper/site-helper.ts';
import type { HelperMode } from '../../services/provisioner/content/helper/spawner/protocol.ts';
import { HelperError, type HelperInput, type HelperReply } from '../../services/provisioner/model/helper.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { type Logger, silentLogger } from '../../shared/telemetry/logger.ts';

export const configured = '{"configuration":{"plugin.choria.server.provision":"false"}}';

/** Returns a helper input whose facts are padded by `bytes`. */
export function inputOf(bytes = 100): HelperInput {
  return {
    identity: 'n1.example.net' as Identity,
    inventory: {
      version: '0.29.4',
      upgradable: true,
      agents: ['rpcutil'],
      classes: ['roles::web'],
      collectives: ['mcollective'],
      mainCollective: 'mcollective',
      dataPlugins: [],
      machinesJson: '[]',
      factsJson: JSON.stringify({ role: 'web', big: 12_345, padding: 'x'.repeat(bytes) }),
    },
  };
}

export interface ProcessInfo {
  readonly pid: number;
  readonly command: string;
}

/** Creates scripts and helpers, and tracks their processes through a marker in the environment. */
export class HelperHarness {
  readonly #mark = randomUUID();
  readonly #helpers: SiteHelper[] = [];
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  static async open(): Promise<HelperHarness> {
    return new HelperHarness(await mkdtemp(join(tmpdir(), 'slipway-helper-')));
  }

  /** The environment for child processes, including the marker. */
  get env(): NodeJS.ProcessEnv {
    return { ...process.env, HELPER_HARNESS: this.#mark, FOLDER: this.folder };
  }

  async script(body: string, mode = 0o755): Promise<string> {
    const path = join(this.folder, `helper-${randomUUID()}`);
    await writeFile(path, body.startsWith('#!') ? body : `#!/bin/sh\n${body}\n`);
    await chmod(path, mode);
    return path;
  }

  helper(
    command: readonly [string, ...string[]],
    options: {
      mode?: HelperMode;
      timeoutMs?: number;
      concurrency?: number;
      log?: Logger;
      env?: NodeJS.ProcessEnv;
      clock?: Clock;
      filesEnabled?: boolean;
    } = {},
  ): SiteHelper {
    const helper = createHelper({
      command,
      mode: options.mode ?? 'exec',
      timeoutMs: options.timeoutMs ?? 10_000,
      concurrency: options.concurrency ?? 1,
      filesEnabled: options.filesEnabled ?? false,
      env: { ...this.env, ...options.env },
      clock: options.clock ?? systemClock,
      log: options.log ?? silentLogger(),
    });
    this.#helpers.push(helper);
    return helper;
  }

  /** Returns the marked processes, except for the spawner. */
  async programs(): Promise<ProcessInfo[]> {
    return (await this.#marked()).filter(({ command }) => !isSpawner(command));
  }

  async spawners(): Promise<ProcessInfo[]> {
    return (await this.#marked()).filter(({ command }) => isSpawner(command));
  }

  async file(name: string): Promise<string> {
    return readFile(join(this.folder, name), 'utf8');
  }

  async close(): Promise<void> {
    await Promise.all(this.#helpers.map((helper) => helper.close()));
    for (const { pid } of await this.#marked()) killIfRunning(pid);
    await rm(this.folder, { recursive: true });
  }

  async #marked(): Promise<ProcessInfo[]> {
    const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
    const found = await Promise.all(pids.map((pid) => describeProcess(pid, `HELPER_HARNESS=${this.#mark}`)));
    return found.filter((info) => info !== undefined);
  }
}

/** Ignores a process that has exited since it was listed. */
function killIfRunning(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ESRCH')) throw error;
  }
}

function isSpawner(command: string): boolean {
  return /spawner\/main\.[jt]s/.test(command);
}

async function describeProcess(pid: string, mark: string): Promise<ProcessInfo | undefined> {
  try {
    // A zombie process has an empty environment.
    const env = await readFile(`/proc/${pid}/environ`, 'utf8');
    if (!env.includes(mark) || Number(pid) === process.pid) return undefined;
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8');
    return { pid: Number(pid), command: command.replaceAll('\0', ' ').trim() };
  } catch {
    return undefined;
  }
}

/** Polls until `isDone` accepts the value. Fails with the last value after 60 s. */
export async function eventually<T>(look: () => Promise<T>, isDone: (value: T) => boolean): Promise<T> {
  const end = performance.now() + 60_000;
  for (;;) {
    const value = await look();
    if (isDone(value)) return value;
    if (performance.now() > end) throw new Error(`still ${JSON.stringify(value)} after 60 s`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Returns the helper's reply, or the reason and message of its failure. */
export async function ask(
  helper: SiteHelper,
  input: HelperInput = inputOf(),
  signal: AbortSignal = new AbortController().signal,
): Promise<HelperReply | { reason: string; message: string }> {
  try {
    return await helper.ask(input, signal);
  } catch (error) {
    if (error instanceof HelperError) return { reason: error.reason, message: error.message };
    throw error;
  }
}

/** Returns the current (VmRSS) or peak (VmHWM) resident memory of a process in MiB. */
export async function residentMb(pid: number, which: 'VmRSS' | 'VmHWM'): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`${which}:\\s+(\\d+)`).exec(status)?.[1]) / 1024;
}

/** Returns the peak growth of this process's resident memory during `work`, in MiB. */
export async function growthMb(work: () => Promise<unknown>): Promise<number> {
  const before = process.memoryUsage.rss();
  let peak = before;
  const timer = setInterval(() => {
    peak = Math.max(peak, process.memoryUsage.rss());
  }, 5);
  await work().finally(() => clearInterval(timer));
  return (Math.max(peak, process.memoryUsage.rss()) - before) / 2 ** 20;
}
