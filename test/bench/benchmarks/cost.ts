// The `cost` benchmark: counts the whole work of a provisioning, an update and a renewal, until the nodes only check in.

import { readFileSync, writeFileSync } from 'node:fs';
import { sitePaths } from '../../../cli/site/file-table.ts';
import type { BenchOptions } from '../options.ts';
import { UsageMeter } from '../process/usage.ts';
import { alternate } from '../sides/alternate.ts';
import { callInstruments, enableInstruments, type Figures, perNode, totalCounts } from '../site/counts.ts';
import { Site, services } from '../site/site.ts';
import { median, rounded } from '../statistics.ts';

/**
 * Discovery's intervals and the nodes' ten minutes of repeats are shortened by this factor. That keeps the counts, unless
 * discovery is saturated and lengthens the intervals.
 */
const speed = 10;
/** Without these warm-up nodes, the JIT compiler would dominate the CPU time of a small fleet. */
const warmUp = { prefix: 'web-warm', nodes: 300, withinMs: 15_000 };
/** The nodes' certificates have expired after this time, so no rate limit delays their renewal. */
const expiryMs = 31 * 86_400_000;
const phases = ['provision', 'update', 'renewal'] as const;

type Side = Record<(typeof phases)[number], Figures>;

export async function measureCost(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  const { against } = options;
  enableInstruments('all', speed);
  const rounds = await alternate(options.rounds, progress, {
    site: () => runSide(newDirectory(), options),
    ...(against && { baseline: () => runSide(newDirectory(), options, against) }),
  });
  const ratios = phases.map((phase) => [
    `${phase}TimesBaseline`,
    rounded(
      median(
        rounds.map(({ site, baseline }) => Number(site?.[phase].cpuMs) / Number(baseline?.[phase].cpuMs)),
      ),
    ),
  ]);
  return { ...(against && Object.fromEntries(ratios)), rounds };
}

async function runSide(directory: string, options: BenchOptions, checkout?: string): Promise<Side> {
  const { nodes, groups, withinMs } = options.fleet;
  await using site = await Site.init(directory, groups, checkout);
  site.set('discovery', {
    report_interval: `${10 / speed}s`,
    check_in_interval: `${300 / speed}s`,
    max_reports_per_second: 500 * speed,
    // Heartbeats belong to the cost at rest, which `fleet` measures.
    heartbeat_interval: '10m',
  });
  for (const service of services) await site.start(service);
  const group = { simulators: 1, flags: ['--call-home-keep-open'] };
  const warm = await site.startNodes({ ...group, ...warmUp });
  await site.untilConfirmed(warmUp.nodes);
  await site.stopNodes(warm);

  const meter = new CostMeter(site, nodes);
  await meter.reset();
  const flags = options.withoutStreams ? [] : group.flags;
  const simulators = await site.startNodes({ ...group, prefix: 'web-new', nodes, withinMs, flags });
  await site.untilConfigured(simulators, nodes);
  meter.simulators.push(...simulators.map(({ process }) => process.pid));
  const provision = await meter.untilAtRest('confirmed_total', {}, warmUp.nodes + nodes);

  const profiles = site.path(sitePaths.profiles);
  writeFileSync(profiles, readFileSync(profiles, 'utf8').replace('This is', 'This is now'));
  const selection = ['--match', 'web-new-*'];
  const isLoaded = async () => (await site.slipway('plan', ...selection)).includes('site.conf');
  await site.until('the edited profile', 0, isLoaded);
  await meter.reset();
  await site.slipway('update', ...selection, '--batch', String(nodes), '--yes');
  const update = await meter.untilAtRest('updates_total', { kind: 'UPDATE', result: 'CONFIRMED' });

  await meter.reset();
  for (const pid of meter.pids) await callInstruments(pid, { advanceClockMs: expiryMs });
  await meter.skipRest();
  const renewal = await meter.untilAtRest('updates_total', { kind: 'RENEWAL', result: 'CONFIRMED' });
  return { provision, update, renewal };
}

class CostMeter {
  readonly simulators: number[] = [];
  readonly #site: Site;
  readonly #nodes: number;
  readonly #usage: UsageMeter;
  #start: Figures = {};

  constructor(site: Site, nodes: number) {
    this.#site = site;
    this.#nodes = nodes;
    this.#usage = new UsageMeter(site.components);
  }

  get pids(): number[] {
    return [...services.map((service) => this.#site.pid(service)), ...this.simulators];
  }

  async reset(): Promise<void> {
    this.#start = await this.#totals();
  }

  /** Moves the start of the measurement to the last moment at which all nodes only check in. */
  async skipRest(): Promise<void> {
    await this.#site.until('a node to report a change', 0, async () => {
      const totals = await this.#totals();
      if (!(await this.#isAtRest())) return true;
      this.#start = totals;
      return false;
    });
  }

  /** Waits until all nodes only check in and the provisioner's metric has confirmed them. Returns the cost per node. */
  async untilAtRest(
    metric: string,
    labels: Record<string, string>,
    expected = this.#nodes,
  ): Promise<Figures> {
    const isDone = async () =>
      (await this.#isAtRest()) && (await this.#site.metric('provisioner', metric, labels)) >= expected;
    await this.#site.until('routine check-ins', this.#nodes, isDone);
    return perNode(await this.#totals(), this.#nodes, this.#start);
  }

  async #isAtRest(): Promise<boolean> {
    const readings = await Promise.all(this.simulators.map((pid) => callInstruments(pid)));
    return readings.reduce((sum, { routineNodes }) => sum + routineNodes, 0) === this.#nodes;
  }

  async #totals(): Promise<Figures> {
    const cpuMs = Object.values(this.#usage.now).reduce((sum, each) => sum + each.cpuMs, 0);
    return { cpuMs, ...(await totalCounts(this.pids)) };
  }
}
