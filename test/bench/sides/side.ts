// The figures that both sides of a comparison report: `bare` (grpc-js alone) and `provision` (the services).

import type { Samples } from '../../../cli/demo/launch/scrape.ts';
import type { Usage } from '../process/usage.ts';
import { percentile, rounded } from '../statistics.ts';

/** Unix times in milliseconds. */
export interface Times {
  /** When the first node was dialled or the first run started. */
  readonly first: number;
  /** When the last node accepted Restart or the last run finished. */
  readonly lastRestart: number;
  /** When the last node reported PROVISIONED or was confirmed. */
  readonly lastInService: number;
}

export interface SideFigures {
  /** Time from `first` to `lastRestart` and to `lastInService`; see {@link Times}. */
  readonly seconds: { readonly restarted: number; readonly inService: number };
  /** Throughput over each of those two periods. */
  readonly nodesPerSecond: { readonly restarted: number; readonly inService: number };
  /** Time from a node's first report until it is in service. */
  readonly latencyMs: { readonly p50: number; readonly p99: number };
  /** CPU time per node, by component. */
  readonly cpuMsPerNode: Readonly<Record<string, number>>;
  /** Peak RSS by component. */
  readonly peakMiB: Readonly<Record<string, number>>;
  /** Calls served per node. Successful calls are keyed by RPC and failed calls by status code. */
  readonly callsPerNode: Readonly<Record<string, number>>;
}

export function figuresOf(
  nodes: number,
  { first, lastRestart, lastInService }: Times,
  measured: {
    readonly latenciesMs: readonly number[];
    readonly costs: Readonly<Record<string, Usage>>;
    readonly swarm: Samples | undefined;
  },
): SideFigures {
  const seconds = { restarted: (lastRestart - first) / 1000, inService: (lastInService - first) / 1000 };
  const perComponent = (figure: (cost: Usage) => number) =>
    Object.fromEntries(Object.entries(measured.costs).map(([part, cost]) => [part, rounded(figure(cost))]));
  return {
    seconds,
    nodesPerSecond: {
      restarted: rounded(nodes / seconds.restarted),
      inService: rounded(nodes / seconds.inService),
    },
    latencyMs: { p50: percentile(measured.latenciesMs, 0.5), p99: percentile(measured.latenciesMs, 0.99) },
    cpuMsPerNode: perComponent(({ cpuMs }) => cpuMs / nodes),
    peakMiB: perComponent(({ peakMiB }) => peakMiB),
    callsPerNode: callsPerNode(measured.swarm, nodes),
  };
}

function callsPerNode(swarm: Samples | undefined, nodes: number): Record<string, number> {
  const calls: Record<string, number> = {};
  for (const [code, count] of swarm?.sumBy('code', 'slipway_mock_node_calls_total') ?? []) {
    if (code !== 'OK') calls[code] = rounded(count / nodes);
  }
  for (const [rpc, count] of swarm?.sumBy('rpc', 'slipway_mock_node_calls_total', { code: 'OK' }) ?? []) {
    calls[rpc] = rounded(count / nodes);
  }
  return calls;
}

/** Timeout for one round, far longer than any machine that is fit for benchmarking needs. */
export function roundTimeoutMs(nodes: number): number {
  return 120_000 + 200 * nodes;
}
