// The `provision --call-home` benchmark: compares a swarm that calls home with one that is dialled directly. The two
// sides alternate, so that changes in machine speed affect both equally.

import type { BenchOptions } from '../options.ts';
import { type ProvisionFigures, runProvision } from '../sides/provision/provision.ts';
import { median, rounded } from '../statistics.ts';

interface Round {
  readonly direct: ProvisionFigures;
  readonly callHome: ProvisionFigures;
}

/** Medians over the rounds. */
export interface CallHomeResult {
  /** Throughput with call-home ÷ throughput with direct dialling, up to the last confirmation. */
  readonly ratio: number;
  readonly nodesPerMinute: number;
  readonly directNodesPerMinute: number;
  /** Discovery's peak anonymous memory (RssAnon). */
  readonly discoveryPeakMiB: number;
  readonly directDiscoveryPeakMiB: number;
  readonly rounds: readonly Round[];
}

export async function measureCallHome(
  { fleet, rounds, keep, callHome: swarmFlags = [] }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<CallHomeResult> {
  const done: Round[] = [];
  const runDirect = () => runProvision(newDirectory(), { fleet, keep });
  for (let round = 1; round <= rounds; round++) {
    // Alternate the order, because the second side runs on a warmer machine.
    const first = round % 2 === 1 ? await runDirect() : undefined;
    const callHome = await runProvision(newDirectory(), { fleet, keep, swarmFlags });
    const direct = first ?? (await runDirect());
    done.push({ direct, callHome });
    progress(`round ${round} of ${rounds}: ${rateOf(callHome)} nodes/s, direct ${rateOf(direct)}`);
  }
  const medianOf = (figure: (round: Round) => number) => rounded(median(done.map(figure)));
  return {
    ratio: medianOf(({ direct, callHome }) => rateOf(callHome) / rateOf(direct)),
    nodesPerMinute: Math.round(medianOf(({ callHome }) => 60 * rateOf(callHome))),
    directNodesPerMinute: Math.round(medianOf(({ direct }) => 60 * rateOf(direct))),
    discoveryPeakMiB: medianOf(({ callHome }) => callHome.peakOwnMiB.discovery ?? Number.NaN),
    directDiscoveryPeakMiB: medianOf(({ direct }) => direct.peakOwnMiB.discovery ?? Number.NaN),
    rounds: done,
  };
}

function rateOf(side: ProvisionFigures): number {
  return side.nodesPerSecond.inService;
}
