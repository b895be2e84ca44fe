// The `streams` benchmark: measures the CPU that discovery spends on configured nodes that keep their streams open.

import { setTimeout as wait } from 'node:timers/promises';
import { projectRoot } from '../../../cli/files/project-root.ts';
import type { BenchOptions } from '../options.ts';
import { UsageMeter } from '../process/usage.ts';
import { Site, services } from '../site/site.ts';
import { median, rounded } from '../statistics.ts';

/** V8 collects the garbage of the provisioning within this time. */
const settleMs = 60_000;

interface Side {
  readonly name: string;
  readonly site: Site;
  /** Has no nodes, and so shows the CPU that discovery uses anyway. */
  readonly control: Site;
}

interface Figures {
  readonly cpuMsPerSecondWithoutNodes: number;
  readonly cpuMsPerSecondPer1000Nodes: number;
}

export async function measureHeldStreams(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  const { against, fleet } = options;
  const sides: Side[] = [];
  const sites: Site[] = [];
  const start = async (checkout: string): Promise<Site> => {
    const site = await Site.init(newDirectory(), fleet.groups, checkout);
    sites.push(site);
    site.setPace(fleet.paceMs);
    site.set('discovery', { max_streams: fleet.nodes, max_keep_open_streams: fleet.nodes });
    for (const service of services) await site.start(service);
    return site;
  };
  try {
    const checkouts = { site: projectRoot(), ...(against && { baseline: against }) };
    for (const [name, checkout] of Object.entries(checkouts)) {
      const side = { name, site: await start(checkout), control: await start(checkout) };
      await provision(side.site, options);
      progress(`${name}: ${fleet.nodes} nodes confirmed`);
      sides.push(side);
    }
    await wait(settleMs);
    const rounds: Record<string, Figures>[] = [];
    for (let round = 1; round <= options.rounds; round++) {
      // The sides share each round, because the machine's speed varies more than they differ.
      const measured = sides.map(async (side) => [side.name, await measure(side, options)] as const);
      rounds.push(Object.fromEntries(await Promise.all(measured)));
      progress(`round ${round} of ${options.rounds}: ${JSON.stringify(rounds.at(-1))}`);
    }
    const cpuOf = (name: string): number =>
      median(rounds.map((round) => Number(round[name]?.cpuMsPerSecondPer1000Nodes)));
    return {
      rounds,
      cpuMsPerSecondPer1000Nodes: rounded(cpuOf('site')),
      ...(against && { timesBaseline: rounded(cpuOf('site') / cpuOf('baseline')) }),
    };
  } finally {
    await Promise.all(sites.map((site) => site[Symbol.asyncDispose]()));
  }
}

async function provision(site: Site, { fleet, simulators = 1, withoutStreams }: BenchOptions): Promise<void> {
  const { nodes, withinMs } = fleet;
  const flags = withoutStreams ? [] : ['--call-home-keep-open'];
  await site.startNodes({ prefix: 'web', nodes, withinMs, simulators, flags });
  await site.untilConfirmed(nodes);
}

async function measure({ site, control }: Side, options: BenchOptions): Promise<Figures> {
  const { fleet, steadyMs, withoutStreams } = options;
  const meter = new UsageMeter({
    site: () => [site.pid('discovery')],
    control: () => [control.pid('discovery')],
  });
  await wait(steadyMs);
  const usage = meter.now;
  const held = await site.metric('discovery', 'streams', { pool: 'KEEP_OPEN' });
  const expected = withoutStreams ? 0 : fleet.nodes;
  if (held !== expected) throw new Error(`discovery holds ${held} streams, not ${expected}`);
  const withNodes = (1000 * Number(usage.site?.cpuMs)) / steadyMs;
  const withoutNodes = (1000 * Number(usage.control?.cpuMs)) / steadyMs;
  return {
    cpuMsPerSecondWithoutNodes: rounded(withoutNodes),
    cpuMsPerSecondPer1000Nodes: rounded((1000 * (withNodes - withoutNodes)) / fleet.nodes),
  };
}
