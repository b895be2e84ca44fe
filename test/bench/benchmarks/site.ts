// The `site` benchmark: compares the services' CPU time on a site from `slipway init` with the floor, a minimal
// implementation that makes the same handshakes, calls and signatures. The sides alternate.

import type { BenchOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import { AnonMemoryPeaks, type Components, UsageMeter } from '../process/usage.ts';
import { alternate } from '../sides/alternate.ts';
import { enableInstruments, type Figures, perNode, totalCounts } from '../site/counts.ts';
import type { FloorPlan } from '../site/floor.ts';
import { enableProfiling, startProfiles, type TopEntries } from '../site/profiles.ts';
import { Site, services } from '../site/site.ts';
import { median, rounded } from '../statistics.ts';

interface Side {
  readonly seconds: number;
  readonly cpuMsPerNode: Readonly<Record<string, number>>;
  readonly peakOwnMiB: Readonly<Record<string, number>>;
  /** A longer round has more reports, so compare only sides with a similar number. */
  readonly reportsPerNode: number;
  /** The nodes' reports, connections and heartbeats, in total and by kind. */
  readonly sentPerNode: Figures;
  readonly profile?: TopEntries;
}

/** By the name of the side: site, floor and, with --against, baseline. */
type Round = Readonly<Record<string, Side>>;

/** Medians over the rounds, for discovery and the provisioner together. */
export interface SiteResult {
  readonly cpuMsPerNode: number;
  readonly floorCpuMsPerNode?: number;
  readonly timesFloor?: number;
  readonly timesBaseline?: number;
  readonly rounds: readonly Round[];
}

export async function measureSite(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<SiteResult> {
  if (options.profileDirectory !== undefined) enableProfiling();
  enableInstruments('nodes');
  const { against } = options;
  // The floor implements only the settings from `slipway init`.
  const hasFloor = !options.withoutStreams && !options.withoutKeys;
  const rounds = await alternate(options.rounds, progress, {
    ...(against && { baseline: () => runSite(newDirectory(), options, against) }),
    site: () => runSite(newDirectory(), options),
    ...(hasFloor && { floor: () => runFloor(newDirectory(), options) }),
  });
  const medianOf = (figure: (round: Round) => number) => rounded(median(rounds.map(figure)));
  return {
    cpuMsPerNode: medianOf(({ site }) => cpuOf(site)),
    ...(hasFloor && {
      floorCpuMsPerNode: medianOf(({ floor }) => cpuOf(floor)),
      timesFloor: medianOf(({ site, floor }) => cpuOf(site) / cpuOf(floor)),
    }),
    ...(against && { timesBaseline: medianOf(({ site, baseline }) => cpuOf(site) / cpuOf(baseline)) }),
    rounds,
  };
}

async function runSite(directory: string, options: BenchOptions, checkout?: string): Promise<Side> {
  const { fleet, profileDirectory } = options;
  await using site = await Site.init(directory, fleet.groups, checkout);
  if (options.withoutKeys) site.set('provisioner', { node_keys: 'off' });
  for (const service of services) await site.start(service);
  const stopProfiles = profileDirectory === undefined ? undefined : startProfiles(site, profileDirectory);
  const costs = await provision(site, options, site.components, () => site.untilConfirmed(fleet.nodes));
  const reportsPerNode = rounded((await site.metric('discovery', 'reports_total')) / fleet.nodes);
  return { ...costs, reportsPerNode, ...(stopProfiles && { profile: await stopProfiles() }) };
}

async function runFloor(directory: string, options: BenchOptions): Promise<Side> {
  const { nodes, groups } = options.fleet;
  await using site = await Site.init(directory, groups);
  const plan: FloorPlan = { directory, ports: site.ports, groups, nodes };
  const programs: Program[] = [];
  const start = async (name: string) => {
    const program = new Program(`bench/programs/floor-${name}.ts`, [JSON.stringify(plan)]);
    programs.push(program);
    await program.line();
    return program;
  };
  try {
    const discovery = await start('discovery');
    const provisioner = await start('provisioner');
    const parts = { discovery: () => [discovery.pid], provisioner: () => [provisioner.pid] };
    // An unhandled rejection ends the benchmark at once if the program exits.
    const done = provisioner.line();
    const costs = await provision(site, options, parts, () => done);
    discovery.send('');
    return { ...costs, reportsPerNode: rounded(Number(await discovery.line()) / nodes) };
  } finally {
    for (const program of programs.reverse()) program.kill();
  }
}

/** Starts the nodes, and measures `parts` until `confirmed` resolves. */
async function provision(
  site: Site,
  { fleet: { nodes, withinMs }, simulators = 1, withoutStreams }: BenchOptions,
  parts: Components,
  confirmed: () => Promise<unknown>,
): Promise<Omit<Side, 'reportsPerNode'>> {
  const began = performance.now();
  const meter = new UsageMeter(parts);
  using peaks = new AnonMemoryPeaks(parts);
  const flags = withoutStreams ? [] : ['--call-home-keep-open'];
  const started = await site.startNodes({ prefix: 'web', nodes, withinMs, simulators, flags });
  await site.untilConfigured(started, nodes);
  await confirmed();
  const cpu = Object.entries(meter.now).map(([part, { cpuMs }]) => [part, rounded(cpuMs / nodes)]);
  return {
    seconds: rounded((performance.now() - began) / 1000),
    cpuMsPerNode: Object.fromEntries(cpu),
    peakOwnMiB: peaks.now,
    sentPerNode: perNode(await totalCounts(started.map(({ process }) => process.pid)), nodes),
  };
}

function cpuOf(side: Side | undefined): number {
  return rounded(Object.values(side?.cpuMsPerNode ?? {}).reduce((sum, each) => sum + each, 0));
}
