// The `growth` benchmark: CPU time per node, peak memory and idle memory for fleets of increasing size.

import { setTimeout as wait } from 'node:timers/promises';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import type { BenchOptions, FleetOptions } from '../options.ts';
import type { Usage, UsageMeter } from '../process/usage.ts';
import { type Provisioned, type ProvisionFigures, withProvisioned } from '../sides/provision/provision.ts';
import { rounded } from '../statistics.ts';
import { type RatioOfCpu, withRatios } from './growth-ratios.ts';

export interface GrowthResult
  extends IdleMemory,
    Pick<ProvisionFigures, 'cpuMsPerNode' | 'peakMiB' | 'peakOwnMiB' | 'latencyMs'> {
  readonly nodes: number;
  /** Time window in which all nodes started, in seconds. */
  readonly within: number;
  /** Time from the first run to the last confirmation. */
  readonly seconds: number;
  readonly nodesPerSecond: number;
  readonly failedAttempts: ProvisionFigures['runs']['failedAttempts'];
  readonly mostRunsPerNode: number;
  /** RSS of the services before any node started. */
  readonly startMiB: Readonly<Record<string, number>>;
}

interface IdleMemory {
  /** RSS and anonymous memory `restMs` after the last hold expired. */
  readonly afterMiB: Readonly<Record<string, number>>;
  readonly afterOwnMiB: Readonly<Record<string, number>>;
  /** RSS after `longRestMs`, if requested. */
  readonly longAfterMiB?: Readonly<Record<string, number>>;
}

const defaultSizes = [1_000, 5_000, 20_000, 50_000];

/** Timeout for all holds to expire. A host is held for one minute after its run. */
const holdExpiryTimeoutMs = 180_000;

/**
 * Returns one fleet per size, all with the same arrival rate. The largest starts within `fleet.withinMs`.
 *
 * Services that wait for nodes use more CPU per node, so a small fleet that arrived slowly would hide the extra cost of
 * a large one.
 */
export function fleetsOf({ fleet, sizes }: Pick<BenchOptions, 'fleet' | 'sizes'>): readonly FleetOptions[] {
  const all = sizes.length > 0 ? sizes : defaultSizes;
  const msPerNode = fleet.withinMs / Math.max(...all);
  return all.map((nodes) => ({ ...fleet, nodes, withinMs: Math.round(nodes * msPerNode) }));
}

export async function measureGrowth(
  { fleet: baseFleet, sizes, restMs, longRestMs, warmNodes, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly (GrowthResult & RatioOfCpu)[] }> {
  const results: GrowthResult[] = [];
  const fleets = fleetsOf({ fleet: baseFleet, sizes });
  for (const [index, fleet] of fleets.entries()) {
    progress(
      warmNodes > 0 ? `${warmNodes} warm-up nodes, then ${fleet.nodes} nodes` : `${fleet.nodes} nodes`,
    );
    const rests = { restMs, longRestMs: index === fleets.length - 1 ? longRestMs : 0 };
    let idleMemory: IdleMemory = { afterMiB: {}, afterOwnMiB: {} };
    const afterNodes = async (stack: Stack, costs: UsageMeter) => {
      idleMemory = await measureIdleMemory(stack, costs, rests, progress);
    };
    const options = { fleet, discoveryRetention: 'DEFAULT', keep, warmNodes, afterNodes } as const;
    const figures = await withProvisioned(newDirectory(), options, async (provisioned) =>
      figuresOf(fleet, provisioned, idleMemory),
    );
    results.push(figures);
    progress(
      `${fleet.nodes} nodes: ${figures.nodesPerSecond} nodes/s, ${JSON.stringify(figures.cpuMsPerNode)} ms per node`,
    );
  }
  return { sizes: withRatios(results) };
}

async function measureIdleMemory(
  stack: Stack,
  costs: UsageMeter,
  { restMs, longRestMs }: Pick<BenchOptions, 'restMs' | 'longRestMs'>,
  progress: (text: string) => void,
): Promise<IdleMemory> {
  const restS = Math.max(restMs, longRestMs) / 1000;
  progress(`all nodes confirmed; waiting one minute for the last hold to expire, then ${restS} s idle`);
  const noneHeld = async () => (await stack.metrics('provisioner'))?.sum('slipway_provisioner_hosts') === 0;
  await until(noneHeld, { what: 'all holds to expire', timeoutMs: holdExpiryTimeoutMs, everyMs: 1_000 });
  await wait(restMs);
  const after = costs.now;
  const idleMemory = { afterMiB: memoryOf(after, 'residentMiB'), afterOwnMiB: memoryOf(after, 'anonMiB') };
  if (longRestMs <= restMs) return idleMemory;
  await wait(longRestMs - restMs);
  return { ...idleMemory, longAfterMiB: memoryOf(costs.now, 'residentMiB') };
}

function figuresOf(
  { nodes, withinMs }: FleetOptions,
  { figures, atStart }: Provisioned,
  idleMemory: IdleMemory,
): GrowthResult {
  const { seconds, nodesPerSecond, cpuMsPerNode, peakMiB, peakOwnMiB, latencyMs, runs } = figures;
  return {
    nodes,
    within: withinMs / 1000,
    seconds: seconds.inService,
    nodesPerSecond: nodesPerSecond.inService,
    cpuMsPerNode,
    peakMiB,
    startMiB: memoryOf(atStart, 'residentMiB'),
    peakOwnMiB,
    ...idleMemory,
    latencyMs,
    failedAttempts: runs.failedAttempts,
    mostRunsPerNode: runs.mostPerNode,
  };
}

function memoryOf(costs: Readonly<Record<string, Usage>>, field: 'residentMiB' | 'anonMiB') {
  return Object.fromEntries(Object.entries(costs).map(([part, cost]) => [part, rounded(cost[field])]));
}
