// Compares CPU time per node between the largest fleet and each smaller one.

import { median, rounded } from '../statistics.ts';

interface Measured {
  readonly nodes: number;
  /** CPU time per node, by component. */
  readonly cpuMsPerNode: Readonly<Record<string, number>>;
}

export interface RatioOfCpu {
  /** The largest fleet's CPU time per node ÷ this fleet's, by component. `services` covers both services. */
  readonly ratioOfCpu: Readonly<Record<string, number>>;
}

/** Adds `ratioOfCpu` to each fleet. If the largest size was measured more than once, uses the median. */
export function withRatios<T extends Measured>(fleets: readonly T[]): (T & RatioOfCpu)[] {
  const maxNodes = Math.max(...fleets.map(({ nodes }) => nodes));
  const largest = fleets.filter(({ nodes }) => nodes === maxNodes).map(costsOf);
  const largestCpuMs = (part: string) => median(largest.map((costs) => costs[part] ?? Number.NaN));
  return fleets.map((fleet) => {
    const ratios = Object.entries(costsOf(fleet)).map(([part, ms]) => [
      part,
      rounded(largestCpuMs(part) / ms),
    ]);
    return { ...fleet, ratioOfCpu: Object.fromEntries(ratios) };
  });
}

function costsOf({ cpuMsPerNode }: Measured): Readonly<Record<string, number>> {
  const { discovery = Number.NaN, provisioner = Number.NaN } = cpuMsPerNode;
  return { services: discovery + provisioner, ...cpuMsPerNode };
}
