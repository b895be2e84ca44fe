// The `bare` benchmark: grpc-js alone makes the calls of a run. It is the baseline for `provision`.

import type { BenchOptions } from '../options.ts';
import { runBare } from '../sides/bare/bare.ts';
import type { SideFigures } from '../sides/side.ts';
import { median } from '../statistics.ts';

export interface BareResult {
  /** Median throughput up to the last accepted Restart. */
  readonly nodesPerMinute: number;
  readonly rounds: readonly { readonly bare: SideFigures }[];
}

export async function measureBare(
  { fleet, rounds, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<BareResult> {
  const done: { readonly bare: SideFigures }[] = [];
  for (let round = 1; round <= rounds; round++) {
    const bare = await runBare(newDirectory(), fleet, keep);
    done.push({ bare });
    progress(`round ${round} of ${rounds}: ${bare.nodesPerSecond.restarted} nodes/s`);
  }
  return {
    nodesPerMinute: Math.round(60 * median(done.map(({ bare }) => bare.nodesPerSecond.restarted))),
    rounds: done,
  };
}
