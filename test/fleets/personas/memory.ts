// The memory limits for each service at the end of the personas test.

import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import type { Memory } from './footprint-monitor.ts';

interface Limit {
  /** MiB for an idle process, with headroom. */
  readonly idle: number;
  /** MiB per node, with headroom. */
  readonly perNode: number;
}

type Limits = Readonly<Record<ServiceName, Limit>>;

/** Limits on the heap without the young generation. The mock node's is higher, because it simulates all nodes. */
const heap: Limits = {
  discovery: { idle: 60, perNode: 0.02 },
  provisioner: { idle: 60, perNode: 0.02 },
  'mock-node': { idle: 60, perNode: 0.05 },
};

/**
 * Limits on anonymous memory. A busy heap more than doubles between collections, and the process keeps that memory.
 * The young generation does not count: it cannot leak, and V8 shrinks it at unpredictable times.
 */
const anonymous: Limits = {
  discovery: { idle: 168, perNode: 0.1 },
  provisioner: { idle: 168, perNode: 0.1 },
  'mock-node': { idle: 168, perNode: 0.2 },
};

/** Returns a line for each exceeded limit. Only the last process of each service counts. */
export function memoryProblems(memory: readonly Memory[], nodes: number): string[] {
  const last = new Map(memory.map((each) => [each.service, each]));
  return [...last.values()].flatMap(
    ({ service, last: anonMiB, young, minHeap = Number.POSITIVE_INFINITY }) => [
      ...checkLimit(service, 'of heap', minHeap, heap[service], nodes),
      ...checkLimit(
        service,
        'of anonymous memory outside the young generation',
        anonMiB - young,
        anonymous[service],
        nodes,
      ),
    ],
  );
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
    : [`${service}: ${Math.round(mib)} MiB ${what} exceeds the limit of ${Math.round(max)} MiB`];
}
