// How much memory a service may have when a long run is over.

import type { ServiceName } from '../../../cli/launch/project.js';
import type { Memory } from './footprint-monitor.js';

interface Limit {
  /** Of a process that has done nothing, with room: MiB. */
  readonly idle: number;
  /** For each node, with room: MiB. */
  readonly perNode: number;
}

type Limits = Readonly<Record<ServiceName, Limit>>;

/** Of the heap after a garbage collection: what a service keeps of each node. The swarm is all of its nodes. */
const heap: Limits = {
  discovery: { idle: 60, perNode: 0.02 },
  provisioner: { idle: 60, perNode: 0.02 },
  'mock-node': { idle: 60, perNode: 0.05 },
};

/** Of anonymous memory: between two collections a busy heap grows to twice what it keeps, and more, and is not given back. */
const anonymous: Limits = {
  discovery: { idle: 200, perNode: 0.1 },
  provisioner: { idle: 200, perNode: 0.1 },
  'mock-node': { idle: 200, perNode: 0.2 },
};

/**
 * @param memory of each process; the last one of a service counts
 * @returns which services hold too much; empty where none does
 */
export function memoryProblems(memory: readonly Memory[], nodes: number): string[] {
  const last = new Map(memory.map((each) => [each.service, each]));
  return [...last.values()].flatMap(({ service, last: anonMiB, minHeap = Number.POSITIVE_INFINITY }) => [
    ...checkLimit(service, 'of heap', minHeap, heap[service], nodes),
    ...checkLimit(service, 'of anonymous memory', anonMiB, anonymous[service], nodes),
  ]);
}

function checkLimit(
  service: string,
  what: string,
  mib: number,
  { idle, perNode }: Limit,
  nodes: number,
): string[] {
  const max = idle + perNode * nodes;
  return mib <= max
    ? []
    : [`${service}: ${Math.round(mib)} MiB ${what}, where ${Math.round(max)} are enough`];
}
