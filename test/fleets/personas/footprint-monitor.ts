// Samples the services' resource use and writes it to a CSV file. Leaks are measured by the minimum heap size
// after faults stop, which follows a garbage collection. RSS is unsuitable, because freed memory is returned
// late.

import { appendFileSync, writeFileSync } from 'node:fs';
import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { DisruptionRunner } from './disruption-runner.ts';
import { footprintOf } from './footprint.ts';

export const services = ['discovery', 'provisioner', 'mock-node'] as const satisfies ServiceName[];

/** The anonymous memory (RssAnon) of one process, in MiB. */
export interface Memory {
  readonly service: ServiceName;
  readonly pid: number;
  readonly first: number;
  readonly peak: number;
  readonly last: number;
  /** The size of V8's young generation at the last sample. */
  readonly young: number;
  /** The minimum heap size without the young generation since faults stopped, or undefined if there is no sample. */
  readonly minHeap: number | undefined;
}

const everyMs = 3_000;

export class FootprintMonitor {
  readonly #runner: DisruptionRunner;
  readonly #clock: Clock;
  readonly #file: string;
  readonly #stop = new AbortController();
  readonly #sampling: Promise<void>;
  readonly #memory = new Map<number, Memory>();
  #isRecovering = false;

  /** @param file the CSV file, which gets one line per service and sample */
  constructor(runner: DisruptionRunner, clock: Clock, file: string) {
    this.#runner = runner;
    this.#clock = clock;
    this.#file = file;
    writeFileSync(file, 'time,service,pid,rss_mib,heap_mib,files,sockets,children\n');
    this.#sampling = this.#sampleLoop();
  }

  /** One entry per process, in start order. */
  get memory(): readonly Memory[] {
    return [...this.#memory.values()];
  }

  /** Starts tracking the minimum heap size. Call this when faults stop. */
  startRecovery(): void {
    this.#isRecovering = true;
  }

  /** Stops sampling and takes a final sample. */
  async end(): Promise<void> {
    this.#stop.abort();
    await this.#sampling;
    await this.#sample();
  }

  async #sampleLoop(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await this.#sample();
      await sleep(this.#clock, everyMs, this.#stop.signal).catch(() => {});
    }
  }

  async #sample(): Promise<void> {
    for (const service of services) {
      const pid = this.#runner.pidOf(service);
      const found = pid === undefined ? undefined : footprintOf(pid);
      if (pid === undefined || found === undefined || Number.isNaN(found.rssMiB)) continue;
      const { rssMiB, anonMiB, files, sockets, children } = found;
      const samples = await this.#runner.stack.metrics(service);
      // A sample rarely follows a collection of the young generation, which holds up to 64 MiB of garbage.
      const youngBytes = samples?.sum('nodejs_heap_space_size_used_bytes', { space: 'new' }) ?? 0;
      const heapBytes = samples?.sum('nodejs_heap_size_used_bytes') ?? 0;
      const heapMiB = mibOf(heapBytes - youngBytes);
      const time = new Date(this.#clock.now()).toISOString();
      const mib = [rssMiB, heapMiB].map((value) => (value === undefined ? '' : Math.round(value)));
      appendFileSync(
        this.#file,
        `${[time, service, pid, ...mib, files, sockets, children.length].join(',')}\n`,
      );
      const before = this.#memory.get(pid);
      const { first = anonMiB, peak = anonMiB, minHeap } = before ?? {};
      const min = this.#isRecovering ? lesser(minHeap, heapMiB) : undefined;
      this.#memory.set(pid, {
        service,
        pid,
        first,
        peak: Math.max(peak, anonMiB),
        last: anonMiB,
        young: mibOf(samples?.sum('nodejs_heap_space_size_total_bytes', { space: 'new' })) ?? 0,
        minHeap: min,
      });
    }
  }
}

/** Returns undefined if the metric is unavailable. */
function mibOf(bytes: number | undefined): number | undefined {
  return bytes === undefined || bytes === 0 ? undefined : bytes / 2 ** 20;
}

function lesser(one: number | undefined, other: number | undefined): number | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return Math.min(one, other);
}
