// The `subscribers` benchmark: provisions a fleet at full speed with (`watched`) and without (`alone`) event
// subscribers, and measures their CPU overhead and delivery lag.

import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import type { LagReport } from '../../fleets/subscribers/subscriber-pool.ts';
import type { BenchOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import { type Provisioned, runProvision, withProvisioned } from '../sides/provision/provision.ts';
import type { SideFigures } from '../sides/side.ts';
import { median, rounded } from '../statistics.ts';

interface Sides {
  readonly alone: number;
  readonly watched: number;
}

/** The result for one subscriber count. Figures are medians across rounds unless noted. */
export interface SubscribersResult {
  readonly nodes: number;
  readonly subscribers: number;
  readonly stalled: number;
  readonly nodesPerSecond: Sides;
  /** The provisioner's CPU time per node. */
  readonly cpuMsPerNode: Sides;
  /** `cpuMsPerNode`, watched ÷ alone. */
  readonly ratioOfCpu: { readonly median: number; readonly least: number; readonly most: number };
  /** The same ratio for the swarm. Its work is identical on both sides, so any deviation from 1 is machine noise. */
  readonly ratioOfSwarmCpu: number;
  /** The provisioner's peak RSS. */
  readonly peakMiB: Sides;
  /** Time from an event until a reader received it. */
  readonly lagMs: { readonly p50: number; readonly p99: number; readonly max: number };
  /** Events per round. Every reader received all of them. */
  readonly events: number;
  /** Subscribers still connected at the end, including stalled ones. The minimum across rounds. */
  readonly left: number;
}

const defaultSizes = [100];

/** Timeout for every reader to receive all events after the last confirmation. */
const deliveryTimeoutMs = 60_000;

export async function measureSubscribers(
  { fleet, sizes, rounds, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly SubscribersResult[] }> {
  const measured: SubscribersResult[] = [];
  for (const subscribers of sizes.length > 0 ? sizes : defaultSizes) {
    const stalled = Math.floor(subscribers / 10);
    const done: Round[] = [];
    for (let round = 1; round <= rounds; round++) {
      const alone = () => runProvision(newDirectory(), { fleet, keep });
      // Alternate the order, because the second side runs on a warmer machine.
      const first = round % 2 === 1 ? await alone() : undefined;
      const watched = await watch(newDirectory(), { fleet, keep }, subscribers - stalled, stalled);
      const sides = { alone: first ?? (await alone()), watched };
      done.push(sides);
      progress(`${subscribers} subscribers, round ${round} of ${rounds}: ${formatProgress(sides)}`);
    }
    measured.push({ nodes: fleet.nodes, subscribers, stalled, ...figuresOf(done) });
  }
  return { sizes: measured };
}

interface WatchedFigures extends SideFigures {
  readonly stats: LagReport;
  readonly events: number;
  readonly left: number;
}

interface Round {
  readonly alone: SideFigures;
  readonly watched: WatchedFigures;
}

async function watch(
  directory: string,
  options: Pick<BenchOptions, 'fleet' | 'keep'>,
  readers: number,
  stalled: number,
): Promise<WatchedFigures> {
  let pool: Program | undefined;
  const beforeNodes = async ({ ports, trust }: Stack) => {
    const args = [`127.0.0.1:${ports.provisioner}`, String(readers), String(stalled)];
    const certificates = options.fleet.tls && trust !== undefined ? [trust.certificates] : [];
    pool = new Program('fleets/subscribers/subscriber-pool.ts', [...args, ...certificates]);
    await pool.line();
  };
  try {
    return await withProvisioned(directory, { ...options, beforeNodes }, async (provisioned) => {
      if (pool === undefined) throw new Error('the subscriber process was not started');
      return await awaitDelivery(pool, provisioned);
    });
  } finally {
    pool?.kill();
  }
}

async function awaitDelivery(pool: Program, { figures, stack }: Provisioned): Promise<WatchedFigures> {
  const { events } = figures.runs;
  const stats = await until(() => statsIfComplete(pool, events), {
    what: `every reader to receive ${events} events`,
    timeoutMs: deliveryTimeoutMs,
  });
  const left = (await stack.metrics('provisioner'))?.sum('slipway_provisioner_events_subscribers') ?? 0;
  return { ...figures, stats, events, left };
}

async function statsIfComplete(pool: Program, events: number): Promise<LagReport | undefined> {
  pool.send('');
  const stats = await pool.json<LagReport>();
  return Math.min(...stats.counts) >= events ? stats : undefined;
}

function figuresOf(rounds: readonly Round[]): Omit<SubscribersResult, 'nodes' | 'subscribers' | 'stalled'> {
  const of = (figure: (round: Round) => number) => rounded(median(rounds.map(figure)));
  const sides = (figure: (side: SideFigures) => number | undefined): Sides => ({
    alone: of(({ alone }) => figure(alone) ?? Number.NaN),
    watched: of(({ watched }) => figure(watched) ?? Number.NaN),
  });
  const ratios = rounds.map((round) => ratioOf(round));
  const lag = (figure: 'p50' | 'p99' | 'max') => of(({ watched }) => watched.stats[figure]);
  return {
    nodesPerSecond: sides(({ nodesPerSecond }) => nodesPerSecond.inService),
    cpuMsPerNode: sides(({ cpuMsPerNode }) => cpuMsPerNode.provisioner),
    ratioOfCpu: {
      median: rounded(median(ratios)),
      least: rounded(Math.min(...ratios)),
      most: rounded(Math.max(...ratios)),
    },
    ratioOfSwarmCpu: of((round) => ratioOf(round, 'swarm')),
    peakMiB: sides(({ peakMiB }) => peakMiB.provisioner),
    lagMs: { p50: lag('p50'), p99: lag('p99'), max: lag('max') },
    events: Math.round(median(rounds.map(({ watched }) => watched.events))),
    left: Math.min(...rounds.map(({ watched }) => watched.left)),
  };
}

function ratioOf({ alone, watched }: Round, part = 'provisioner'): number {
  return cpuOf(watched, part) / cpuOf(alone, part);
}

function cpuOf({ cpuMsPerNode }: SideFigures, part = 'provisioner'): number {
  return cpuMsPerNode[part] ?? Number.NaN;
}

function formatProgress(round: Round): string {
  const { alone, watched } = round;
  const { p50, p99 } = watched.stats;
  return (
    `${watched.nodesPerSecond.inService} nodes/s, ${cpuOf(watched)} ms of CPU per node (alone ` +
    `${alone.nodesPerSecond.inService}, ${cpuOf(alone)}), ratio ${rounded(ratioOf(round))} ` +
    `(swarm ${rounded(ratioOf(round, 'swarm'))}), lag p50 ${p50}, p99 ${p99} ms`
  );
}
