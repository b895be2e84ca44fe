// The `registry` benchmark: discovery's report throughput and memory per registered node.

import { setTimeout as wait } from 'node:timers/promises';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { dispose, prepareStack } from '../fleet/stack.ts';
import type { BenchOptions, FleetOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import { type Components, type Usage, UsageMeter } from '../process/usage.ts';
import type { StormPlan } from '../programs/report-storm.ts';
import { rounded } from '../statistics.ts';

export interface RegistryResult {
  readonly nodes: number;
  /** Accepted reports per second, for STARTUP and for ALIVE reports. */
  readonly perSecond: { readonly startup: number; readonly alive: number };
  /** Discovery's CPU time per report. */
  readonly cpuMicros: { readonly startup: number; readonly alive: number };
  /** Growth of discovery's heap per node. */
  readonly heapKiBPerNode: number;
  /** Growth of discovery's peak RSS per node. */
  readonly residentKiBPerNode: number;
  readonly peakMiB: number;
}

const defaultSizes = [1_000, 10_000, 50_000];

/** Minimum amount of ALIVE traffic, enough to trigger garbage collection. */
const minRounds = 3;
const minReports = 40_000;

/** Size of the warm-up fleet whose reports establish the baseline heap size. */
const warmUpNodes = 100;

export async function measureRegistry(
  { fleet, sizes, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly RegistryResult[] }> {
  const measured: RegistryResult[] = [];
  for (const nodes of sizes.length > 0 ? sizes : defaultSizes) {
    const result = await measureSize(newDirectory(), { ...fleet, nodes }, keep);
    measured.push(result);
    progress(
      `${nodes} nodes: ${result.perSecond.alive} reports/s, ${result.heapKiBPerNode} KiB of heap per node`,
    );
  }
  return { sizes: measured };
}

async function measureSize(directory: string, fleet: FleetOptions, keep: boolean): Promise<RegistryResult> {
  const { nodes } = fleet;
  const stack = await prepareStack(directory, fleet);
  try {
    const { pid } = await stack.start('discovery');
    const parts = { discovery: () => [pid] };
    const idle = await storm(stack, { ...fleet, nodes: warmUpNodes }, 'warming.swarm.local', parts);
    const before = new UsageMeter(parts).now.discovery as Usage;
    const { startup, alive, minHeapMiB } = await storm(stack, fleet, 'node.swarm.local', parts);
    const after = new UsageMeter(parts).now.discovery as Usage;
    return {
      nodes,
      perSecond: { startup: rounded(startup.perSecond), alive: rounded(alive.perSecond) },
      cpuMicros: { startup: rounded(startup.cpuMicros), alive: rounded(alive.cpuMicros) },
      heapKiBPerNode: rounded(((minHeapMiB - idle.minHeapMiB) * 1024) / nodes),
      residentKiBPerNode: rounded(((after.peakMiB - before.residentMiB) * 1024) / nodes),
      peakMiB: rounded(after.peakMiB),
    };
  } finally {
    dispose(stack, keep);
  }
}

/** Sends one STARTUP report per node, then enough ALIVE reports to trigger garbage collection in discovery. */
async function storm(stack: Stack, { nodes, tls }: FleetOptions, name: string, parts: Components) {
  const { ports, trust } = stack;
  const discovery = `127.0.0.1:${ports.nodes}`;
  const plan: StormPlan = { discovery, nodes, name, tls, tokenFile: trust?.provisioningToken };
  const program = new Program('bench/programs/report-storm.ts', [JSON.stringify(plan)]);
  try {
    await program.line();
    const startup = await sendRounds(program, nodes, 1, parts);
    const heap = trackMinHeap(stack);
    const count = Math.max(minRounds, Math.ceil(minReports / nodes));
    const alive = await sendRounds(program, nodes, count, parts);
    return { startup, alive, minHeapMiB: await heap() };
  } finally {
    program.kill();
  }
}

/** Sends `count` reports per node and measures throughput and CPU time. */
async function sendRounds(program: Program, nodes: number, count: number, parts: Components) {
  const costs = new UsageMeter(parts);
  let seconds = 0;
  for (let round = 1; round <= count; round++) {
    program.send('');
    seconds += Number(await program.line());
  }
  const reports = count * nodes;
  return { perSecond: reports / seconds, cpuMicros: (1000 * (costs.now.discovery?.cpuMs ?? 0)) / reports };
}

/**
 * Polls discovery's heap size. The minimum approximates the size after a garbage collection.
 *
 * @returns a function that stops polling and returns the minimum in MiB
 */
function trackMinHeap(stack: Stack): () => Promise<number> {
  const stop = new AbortController();
  const polling = (async () => {
    let min = Number.POSITIVE_INFINITY;
    while (!stop.signal.aborted) {
      min = Math.min(min, await heapOf(stack));
      await wait(500, undefined, { signal: stop.signal }).catch(() => {});
    }
    return min;
  })();
  return () => {
    stop.abort();
    return polling;
  };
}

/** Returns discovery's used heap in MiB, or Infinity if the metric is unavailable. */
async function heapOf(stack: Stack): Promise<number> {
  const bytes = (await stack.metrics('discovery'))?.sum('nodejs_heap_size_used_bytes');
  return bytes === undefined || bytes === 0 ? Number.POSITIVE_INFINITY : bytes / 2 ** 20;
}
