// The `provision` benchmark: compares the services with `bare`. The two sides alternate, so that changes in machine
// speed affect both equally.

import { personasOf } from '../../../services/mock-node/personas/assignment.ts';
import { parseWeights } from '../../../services/mock-node/personas/weights.ts';
import type { BenchOptions } from '../options.ts';
import { runBare } from '../sides/bare/bare.ts';
import { type ProvisionFigures, runProvision } from '../sides/provision/provision.ts';
import type { SideFigures } from '../sides/side.ts';
import { median, rounded } from '../statistics.ts';

export interface Round {
  readonly bare?: SideFigures;
  readonly provision: ProvisionFigures;
  readonly ratios?: Ratios;
}

/** Performance of `provision` ÷ that of `bare`. Higher is better. */
export interface Ratios {
  /** Throughput up to the last confirmation for `provision`, and up to the last accepted Restart for `bare`. */
  readonly ratio: number;
  /** Throughput up to the last accepted Restart on both sides, that is, while nodes are queued. */
  readonly ratioWhileQueued: number;
  /** Nodes per CPU second, including the swarm's CPU time. `ratio` approaches this when all cores are busy. */
  readonly ratioOfAllCpu: number;
  /** Nodes per CPU second, excluding the swarm's CPU time. */
  readonly ratioOfCpu: number;
}

export interface ProvisionResult extends Partial<Ratios> {
  /** Median throughput of `provision` up to the last confirmation. */
  readonly nodesPerMinute: number;
  readonly rounds: readonly Round[];
}

export async function measureProvision(
  { fleet, personas, rounds, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<ProvisionResult> {
  const confirmed = personas === undefined ? fleet.nodes : countConfirmable(fleet.nodes, personas);
  const done: Round[] = [];
  const provision = () => runProvision(newDirectory(), { fleet, confirmed, personas, keep });
  const bare = () =>
    personas === undefined ? runBare(newDirectory(), fleet, keep) : Promise.resolve(undefined);
  for (let round = 1; round <= rounds; round++) {
    // Alternate the order, because the second side runs on a warmer machine.
    const first = round % 2 === 1 ? await bare() : undefined;
    const provisioned = await provision();
    const baseline = first ?? (await bare());
    const ratios = baseline === undefined ? undefined : ratiosOf(provisioned, baseline);
    done.push({
      ...(baseline && { bare: baseline }),
      provision: provisioned,
      ...(ratios && { ratios }),
    });
    progress(`round ${round} of ${rounds}: ${formatProgress(provisioned, baseline, ratios)}`);
  }
  return { ...medians(done), rounds: done };
}

function ratiosOf(provision: SideFigures, bare: SideFigures): Ratios {
  return {
    ratio: rounded(bare.seconds.restarted / provision.seconds.inService),
    ratioWhileQueued: rounded(bare.seconds.restarted / provision.seconds.restarted),
    ratioOfAllCpu: rounded(cpuOf(bare) / cpuOf(provision)),
    ratioOfCpu: rounded(cpuWithoutSwarm(bare) / cpuWithoutSwarm(provision)),
  };
}

/** Returns the CPU time per node of all components, in milliseconds. */
function cpuOf({ cpuMsPerNode }: SideFigures): number {
  return Object.values(cpuMsPerNode).reduce((sum, each) => sum + each, 0);
}

function cpuWithoutSwarm(side: SideFigures): number {
  return cpuOf(side) - (side.cpuMsPerNode.swarm ?? 0);
}

function medians(rounds: readonly Round[]): Omit<ProvisionResult, 'rounds'> {
  const nodesPerMinute = Math.round(
    60 * median(rounds.map(({ provision }) => provision.nodesPerSecond.inService)),
  );
  const ratios = rounds.flatMap((round) => round.ratios ?? []);
  if (ratios.length === 0) return { nodesPerMinute };
  const medianOf = (name: keyof Ratios) => rounded(median(ratios.map((each) => each[name])));
  return {
    ratio: medianOf('ratio'),
    ratioWhileQueued: medianOf('ratioWhileQueued'),
    ratioOfAllCpu: medianOf('ratioOfAllCpu'),
    ratioOfCpu: medianOf('ratioOfCpu'),
    nodesPerMinute,
  };
}

function formatProgress(
  provision: SideFigures,
  bare: SideFigures | undefined,
  ratios: Ratios | undefined,
): string {
  const own = `${provision.nodesPerSecond.inService} nodes/s`;
  if (bare === undefined || ratios === undefined) return own;
  return `${own}, bare ${bare.nodesPerSecond.restarted}, ratio ${ratios.ratio}`;
}

/** Counts the nodes whose persona guarantees that they are eventually confirmed. */
function countConfirmable(nodes: number, weights: string): number {
  const confirmable = new Set(['healthy', 'slow', 'flapping']);
  return personasOf(nodes, parseWeights(weights)).filter(({ persona }) => confirmable.has(persona.name))
    .length;
}
