// Reads the CPU time and memory use of processes from /proc, and finds and kills child processes.

import { readdirSync, readFileSync } from 'node:fs';
import { until } from '../../../cli/demo/launch/until.ts';
import { rounded } from '../statistics.ts';

/** Linux reports CPU time in hundredths of a second (USER_HZ). */
const tickMs = 10;

/**
 * The PIDs of each measured component, by name. They are looked up on every reading because processes start and exit.
 */
export type Components = Readonly<Record<string, () => readonly number[]>>;

export interface Usage {
  /** CPU time of the component's processes, including children that have exited. */
  readonly cpuMs: number;
  /** Sum of the processes' peak RSS (VmHWM). */
  readonly peakMiB: number;
  /** Current RSS (VmRSS). */
  readonly residentMiB: number;
  /** Current anonymous memory (RssAnon), which excludes reclaimable file pages. */
  readonly anonMiB: number;
}

/** Measures each component's memory, and its CPU time since this meter was created. */
export class UsageMeter {
  readonly #parts: Components;
  readonly #before: ReadonlyMap<string, number>;

  constructor(parts: Components) {
    this.#parts = parts;
    this.#before = new Map(Object.entries(parts).map(([name, pids]) => [name, cpuMsOf(pids())]));
  }

  /** Reads the current usage of each component. */
  get now(): Readonly<Record<string, Usage>> {
    const costs = Object.entries(this.#parts).map(([name, pidsOf]) => {
      const pids = pidsOf();
      const cpuMs = cpuMsOf(pids) - (this.#before.get(name) ?? 0);
      const [peakMiB, residentMiB, anonMiB] = [
        mibOf(pids, 'VmHWM'),
        mibOf(pids, 'VmRSS'),
        mibOf(pids, 'RssAnon'),
      ];
      return [name, { cpuMs, peakMiB, residentMiB, anonMiB }] as const;
    });
    return Object.fromEntries(costs);
  }
}

/**
 * Tracks each component's peak anonymous memory. Samples once a second because the kernel does not record this peak.
 */
export class AnonMemoryPeaks implements Disposable {
  readonly #peaks = new Map<string, number>();
  readonly #parts: Components;
  readonly #timer: NodeJS.Timeout;

  constructor(parts: Components) {
    this.#parts = parts;
    this.#timer = setInterval(() => this.#sample(), 1_000);
  }

  /** The highest sample of each component so far, in MiB. */
  get now(): Readonly<Record<string, number>> {
    this.#sample();
    return Object.fromEntries(this.#peaks);
  }

  #sample(): void {
    for (const [name, pids] of Object.entries(this.#parts)) {
      this.#peaks.set(name, Math.max(rounded(mibOf(pids(), 'RssAnon')), this.#peaks.get(name) ?? 0));
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

/** Returns the private memory of a process, including the part that is swapped out. */
export function privateMiB(pid: number): number {
  return mibOf([pid], 'RssAnon') + mibOf([pid], 'VmSwap');
}

/** Returns how long a process's main thread has run or waited for a core, in milliseconds. */
export function runnableMs(pid: number): number {
  const [runningNs = 0, waitingNs = 0] = read(`/proc/${pid}/schedstat`).split(' ').map(Number);
  return (runningNs + waitingNs) / 1e6;
}

/** Returns the PIDs of all running descendants of a process. */
export function descendantsOf(pid: number): number[] {
  return listDirectory(`/proc/${pid}/task`)
    .flatMap((task) => read(`/proc/${pid}/task/${task}/children`).split(' '))
    .filter((text) => text !== '')
    .flatMap((text) => [Number(text), ...descendantsOf(Number(text))]);
}

/** Kills all descendants of a process and waits up to 5 s for them to exit. */
export async function killDescendantsOf(pid: number): Promise<void> {
  const killRemaining = () => {
    const remaining = descendantsOf(pid);
    for (const each of remaining) kill(each);
    return remaining.length === 0;
  };
  await until(killRemaining, { what: 'all child processes to exit', timeoutMs: 5_000 });
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

function cpuMsOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + ticksOf(pid) * tickMs, 0);
}

/** Sums fields 14 to 17 of /proc/PID/stat: user and system time of the process and of its reaped children. */
function ticksOf(pid: number): number {
  const line = read(`/proc/${pid}/stat`);
  // The command name may contain any character, so parse from the last closing parenthesis.
  const fields = line.slice(line.lastIndexOf(')') + 2).split(' ');
  return fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
}

function mibOf(pids: readonly number[], field: 'VmHWM' | 'VmRSS' | 'RssAnon' | 'VmSwap'): number {
  const pattern = new RegExp(`${field}:\\s+(\\d+)`);
  return pids.reduce(
    (sum, pid) => sum + Number(pattern.exec(read(`/proc/${pid}/status`))?.[1] ?? 0) / 1024,
    0,
  );
}

/** Returns an empty string if the process has exited. */
function read(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

function listDirectory(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
