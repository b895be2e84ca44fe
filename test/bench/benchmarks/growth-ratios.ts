// Whether a node costs more in a large fleet than in a small one.

import { median, rounded } from '../statistics.js';

interface Measured {
  readonly nodes: number;
  /** Processor time by part, milliseconds for each node. */
  readonly cpuMsPerNode: Readonly<Record<string, number>>;
}

export interface RatioOfCpu {
  /** Processor time for a node of the largest fleet, by that for a node of this one: by part, and of both `services`. */
  readonly ratioOfCpu: Readonly<Record<string, number>>;
}

/** Of a largest size that was measured several times, the median counts. */
export function withRatios<T extends Measured>(fleets: readonly T[]): (T & RatioOfCpu)[] {
  const most = Math.max(...fleets.map(({ nodes }) => nodes));
  const largest = fleets.filter(({ nodes }) => nodes === most).map(costsOf);
  const ofLargest = (part: string) => median(largest.map((costs) => costs[part] ?? Number.NaN));
  return fleets.map((fleet) => {
    const ratios = Object.entries(costsOf(fleet)).map(([part, ms]) => [part, rounded(ofLargest(part) / ms)]);
    return { ...fleet, ratioOfCpu: Object.fromEntries(ratios) };
  });
}

function costsOf({ cpuMsPerNode }: Measured): Readonly<Record<string, number>> {
  const { discovery = Number.NaN, provisioner = Number.NaN } = cpuMsPerNode;
  return { services: discovery + provisioner, ...cpuMsPerNode };
}
