// What a node costs, and what memory goes up to and comes down to, as fleets grow.

import { setTimeout as wait } from 'node:timers/promises';
import type { Stack } from '../../../cli/launch/stack.js';
import { until } from '../../../cli/launch/until.js';
import type { BenchOptions, FleetOptions } from '../options.js';
import type { Cost, Costs } from '../process/usage.js';
import { type Provisioned, type ProvisionFigures, withProvisioned } from '../sides/provision/provision.js';
import { rounded } from '../statistics.js';
import { type RatioOfCpu, withRatios } from './growth-ratios.js';

export interface Grown
  extends Rested,
    Pick<ProvisionFigures, 'cpuMsPerNode' | 'peakMiB' | 'peakOwnMiB' | 'latencyMs'> {
  readonly nodes: number;
  /** All of them started within it: seconds. */
  readonly within: number;
  /** From the first run until all were confirmed. */
  readonly seconds: number;
  readonly nodesPerSecond: number;
  readonly failedAttempts: ProvisionFigures['runs']['failedAttempts'];
  readonly mostRunsPerNode: number;
  /** Of the services before there was any node: MiB. */
  readonly startMiB: Readonly<Record<string, number>>;
}

interface Rested {
  /** After the rest that follows the last hold: MiB. */
  readonly afterMiB: Readonly<Record<string, number>>;
  readonly afterOwnMiB: Readonly<Record<string, number>>;
  /** After the long rest, where there was one: MiB. */
  readonly longAfterMiB?: Readonly<Record<string, number>>;
}

const usualSizes = [1_000, 5_000, 20_000, 50_000];

/** Hosts are held for a minute after their run. */
const holdsOverMs = 180_000;

/**
 * The largest fleet starts within the time that is given, and the others as many nodes a second as that one. Services that
 * wait for nodes take more for each, and a small fleet that came slowly would hide what a large one costs more.
 */
export function fleetsOf({ fleet, sizes }: Pick<BenchOptions, 'fleet' | 'sizes'>): readonly FleetOptions[] {
  const all = sizes.length > 0 ? sizes : usualSizes;
  const msPerNode = fleet.withinMs / Math.max(...all);
  return all.map((nodes) => ({ ...fleet, nodes, withinMs: Math.round(nodes * msPerNode) }));
}

export async function measureGrowth(
  { fleet: given, sizes, restMs, longRestMs, warmNodes, keep }: BenchOptions,
  folder: () => string,
  say: (text: string) => void,
): Promise<{ readonly sizes: readonly (Grown & RatioOfCpu)[] }> {
  const grown: Grown[] = [];
  const fleets = fleetsOf({ fleet: given, sizes });
  for (const [index, fleet] of fleets.entries()) {
    say(
      warmNodes > 0 ? `${warmNodes} nodes to warm the services, then ${fleet.nodes}` : `${fleet.nodes} nodes`,
    );
    const rests = { restMs, longRestMs: index === fleets.length - 1 ? longRestMs : 0 };
    let rested: Rested = { afterMiB: {}, afterOwnMiB: {} };
    const afterNodes = async (stack: Stack, costs: Costs) => {
      rested = await rest(stack, costs, rests, say);
    };
    const options = { fleet, discoveryKeeps: 'AS_USUAL', keep, warmNodes, afterNodes } as const;
    const figures = await withProvisioned(folder(), options, async (provisioned) =>
      figuresOf(fleet, provisioned, rested),
    );
    grown.push(figures);
    say(
      `${fleet.nodes} nodes: ${figures.nodesPerSecond} nodes/s, ${JSON.stringify(figures.cpuMsPerNode)} ms per node`,
    );
  }
  return { sizes: withRatios(grown) };
}

async function rest(
  stack: Stack,
  costs: Costs,
  { restMs, longRestMs }: Pick<BenchOptions, 'restMs' | 'longRestMs'>,
  say: (text: string) => void,
): Promise<Rested> {
  const restS = Math.max(restMs, longRestMs) / 1000;
  say(`all are confirmed; the last host is held for a minute, and then the services rest for ${restS} s`);
  const noneHeld = async () => (await stack.metrics('provisioner'))?.sum('slipway_provisioner_hosts') === 0;
  await until(noneHeld, { what: 'no host held', timeoutMs: holdsOverMs, everyMs: 1_000 });
  await wait(restMs);
  const after = costs.now;
  const rested = { afterMiB: memoryOf(after, 'residentMiB'), afterOwnMiB: memoryOf(after, 'ownMiB') };
  if (longRestMs <= restMs) return rested;
  await wait(longRestMs - restMs);
  return { ...rested, longAfterMiB: memoryOf(costs.now, 'residentMiB') };
}

function figuresOf(
  { nodes, withinMs }: FleetOptions,
  { figures, atStart }: Provisioned,
  rested: Rested,
): Grown {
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
    ...rested,
    latencyMs,
    failedAttempts: runs.failedAttempts,
    mostRunsPerNode: runs.mostPerNode,
  };
}

function memoryOf(costs: Readonly<Record<string, Cost>>, what: 'residentMiB' | 'ownMiB') {
  return Object.fromEntries(Object.entries(costs).map(([part, cost]) => [part, rounded(cost[what])]));
}
