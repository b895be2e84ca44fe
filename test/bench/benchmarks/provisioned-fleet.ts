// The `fleet` benchmark: provisions a site from `slipway init`, then measures it at rest, across a restart of each
// service, and during a plan and a burst of renewals.

import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { sitePaths } from '../../../cli/site/file-table.ts';
import type { BenchOptions } from '../options.ts';
import { lowerPriority } from '../process/priority.ts';
import { type Usage, UsageMeter } from '../process/usage.ts';
import { type NodeGroup, type Simulator, Site, services } from '../site/site.ts';
import { tmpfsDirectory } from '../soak/fleet/tmpfs.ts';
import { rounded } from '../statistics.ts';

/** The default of `max_streams`. Further nodes would wait for a place, and pay a handshake for each attempt. */
const waveSize = 2_000;

export async function measureFleet(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly object[] }> {
  const { against } = options;
  const baseline = against
    ? [{ checkout: against, ...(await runSide(newDirectory(), options, progress, against)) }]
    : [];
  return { sizes: [await runSide(newDirectory(), options, progress), ...baseline] };
}

async function runSide(
  directory: string,
  options: BenchOptions,
  progress: (text: string) => void,
  checkout?: string,
): Promise<object> {
  const { nodes, groups, paceMs } = options.fleet;
  const disks = mkdtempSync(join(tmpfsDirectory() ?? tmpdir(), 'slipway-bench-'));
  process.once('exit', () => rmSync(disks, { recursive: true, force: true, maxRetries: 10 }));
  await using site = await Site.init(directory, groups, checkout);
  const [streams, renewals] = [Math.ceil(nodes / 4), Math.ceil(nodes / 10)];
  // Long enough that no node asks for a renewal while the others of its group are still in their runs.
  const lifetimeMs = Math.max(120_000, 200 * renewals);
  const profile = `{ name: brief, match: { identity: "brief-*" }, certificate: { directory: /tls, lifetime: ${lifetimeMs}ms } }`;
  appendFileSync(site.path(sitePaths.profiles), `  - ${profile}\n`);
  site.setPace(paceMs);
  site.set('discovery', { max_keep_open_streams: streams });
  for (const service of services) await site.start(service);
  const emptyMiB = byService(new UsageMeter(site.components).now, ({ anonMiB }) => anonMiB);

  const fleet = new Fleet(site, options, progress);
  const expiring = { prefix: 'brief', nodes: renewals, flags: ['--dir', disks] };
  await site.stopNodes(await fleet.provision(expiring));
  const expiredAt = performance.now() + lifetimeMs;
  await fleet.provision({ prefix: 'web', nodes: nodes - streams, flags: [] });
  const figures: Record<string, unknown> = { nodes, streams, emptyMiB };
  // Prints each figure at once, so that a later failure does not lose it.
  const record = (name: string, value: object) => {
    figures[name] = value;
    progress(`${name}: ${JSON.stringify(value)}`);
  };
  record('withoutStreams', await fleet.rest());
  await fleet.provision({ prefix: 'web-open', nodes: streams, flags: ['--call-home-keep-open'] });
  record('idle', await fleet.rest());
  const runs = await site.metric('provisioner', 'runs_total');
  record('discoveryRestart', await fleet.restartDiscovery(streams));
  await fleet.assertRuns(runs);
  record('provisionerRestart', await fleet.restartProvisioner(nodes + renewals));
  record('plan', await fleet.plan(nodes));
  await wait(Math.max(expiredAt - performance.now(), 0));
  record('renewal', await fleet.renew(expiring));
  await fleet.assertRuns(0);
  return figures;
}

type Group = Pick<NodeGroup, 'prefix' | 'nodes' | 'flags'>;

class Fleet {
  readonly #site: Site;
  readonly #options: BenchOptions;
  readonly #progress: (text: string) => void;
  #confirmed = 0;

  constructor(site: Site, options: BenchOptions, progress: (text: string) => void) {
    this.#site = site;
    this.#options = options;
    this.#progress = progress;
  }

  async provision(group: Group): Promise<Simulator[]> {
    const all: Simulator[] = [];
    for (const wave of this.#wavesOf(group)) {
      const simulators = await this.#start(wave);
      await this.#site.untilConfigured(simulators, wave.nodes);
      this.#confirmed += wave.nodes;
      await this.#site.untilConfirmed(this.#confirmed);
      this.#progress(`${this.#confirmed} nodes confirmed`);
      all.push(...simulators);
    }
    return all;
  }

  /** Measures for --steady, and longer until there were check-ins from a tenth of the nodes. */
  async rest(): Promise<object> {
    const { fleet, steadyMs } = this.#options;
    const site = this.#site;
    const reports = () => site.metric('discovery', 'reports_total');
    const before = await reports();
    const [elapsed, meter] = [stopwatch(), new UsageMeter(site.components)];
    await wait(steadyMs);
    await site.until('check-ins', 0, async () => (await reports()) - before >= fleet.nodes / 10, 5_000);
    const [usage, seconds, checkIns] = [meter.now, elapsed(), (await reports()) - before];
    return {
      checkInsPerSecond: rounded(checkIns / seconds),
      cpuMsPerSecond: byService(usage, ({ cpuMs }) => cpuMs / seconds),
      cpuMsPerCheckIn: byService(usage, ({ cpuMs }) => cpuMs / checkIns),
      ownMiB: byService(usage, ({ anonMiB }) => anonMiB),
    };
  }

  /** A node without a stream is reachable from its next check-in. Times count from SIGTERM. */
  async restartDiscovery(streams: number): Promise<object> {
    const { nodes } = this.#options.fleet;
    const site = this.#site;
    const ownMiB = () => new UsageMeter(site.components).now.discovery?.anonMiB ?? Number.NaN;
    const reaches = (count: number, name: string, labels: Record<string, string>) =>
      site.until(
        `${count} ${name}`,
        nodes,
        async () => (await site.metric('discovery', name, labels)) >= count,
      );
    const elapsed = stopwatch();
    await site.start('discovery');
    const [readySeconds, emptyMiB] = [elapsed(), ownMiB()];
    await reaches(streams, 'streams', { pool: 'KEEP_OPEN' });
    // An upper bound: it includes the bindings, and the leases of the nodes that have checked in meanwhile.
    const [streamsSeconds, kibPerStream] = [elapsed(), rounded((1024 * (ownMiB() - emptyMiB)) / streams)];
    this.#progress(`all streams are back after ${streamsSeconds} s`);
    await reaches(nodes, 'nodes', { state: 'CONFIGURED' });
    return {
      readySeconds,
      streamsSeconds,
      allNodesSeconds: elapsed(),
      kibPerStream,
      ownMiB: rounded(ownMiB()),
    };
  }

  /** Streams and leases stay at discovery, so one node that answers shows that all are reachable. */
  async restartProvisioner(records: number): Promise<object> {
    const site = this.#site;
    const { identity } = JSON.parse(
      await site.slipway('fleet', '--json', '--match', 'web-open-*', '--limit', '1'),
    ).records[0];
    const elapsed = stopwatch();
    await site.start('provisioner');
    const readySeconds = elapsed();
    const confirmed = await site.metric('provisioner', 'nodes', { state: 'CONFIRMED' });
    if (confirmed !== records)
      throw new Error(`${confirmed} of ${records} nodes are confirmed after the restart`);
    await site.slipway('update', identity);
    const ownMiB = rounded(new UsageMeter(site.components).now.provisioner?.anonMiB ?? Number.NaN);
    return { readySeconds, nodeAnsweredSeconds: elapsed(), ownMiB };
  }

  async plan(nodes: number): Promise<object> {
    const [elapsed, meter] = [stopwatch(), new UsageMeter(this.#site.components)];
    const summary = await this.#site.slipway('plan', '--match', 'web-*', '--timeout', '10m');
    if (!summary.replaceAll(',', '').includes(` ${nodes} unchanged`))
      throw new Error(`unexpected plan: ${summary}`);
    return { seconds: elapsed(), cpuMsPerNode: byService(meter.now, ({ cpuMs }) => cpuMs / nodes) };
  }

  /** Switches on nodes whose certificates have expired, so that no pacing delays their renewals. */
  async renew(group: Group): Promise<object> {
    const site = this.#site;
    const { nodes } = group;
    const [elapsed, meter] = [stopwatch(), new UsageMeter(site.components)];
    for (const wave of this.#wavesOf(group)) await this.#start(wave);
    const renewed = () =>
      site.metric('provisioner', 'updates_total', { kind: 'RENEWAL', result: 'CONFIRMED' });
    await site.until(`${nodes} renewals`, nodes, async () => (await renewed()) >= nodes, 1_000);
    return { nodes, seconds: elapsed(), cpuMsPerNode: byService(meter.now, ({ cpuMs }) => cpuMs / nodes) };
  }

  /** Fails if the provisioner has finished another number of provisioning runs since it started. */
  async assertRuns(expected: number): Promise<void> {
    const runs = await this.#site.metric('provisioner', 'runs_total');
    if (runs !== expected) throw new Error(`a node was provisioned again: ${runs} runs, not ${expected}`);
  }

  /** Starts simulators at the lowest priority, because real nodes take no CPU time from the services. */
  async #start(wave: NodeGroup): Promise<Simulator[]> {
    const simulators = await this.#site.startNodes(wave);
    for (const { process } of simulators) await lowerPriority(process.pid);
    return simulators;
  }

  *#wavesOf({ prefix, nodes, flags }: Group): Generator<NodeGroup> {
    const { simulators = 1, fleet } = this.#options;
    for (let first = 0; first < nodes; first += waveSize) {
      const size = Math.min(nodes - first, waveSize);
      yield { prefix: `${prefix}-${first}`, nodes: size, flags, simulators, withinMs: fleet.withinMs };
    }
  }
}

/** Returns a function that gives the seconds since this call. */
function stopwatch(): () => number {
  const began = performance.now();
  return () => rounded((performance.now() - began) / 1000);
}

function byService(usage: Readonly<Record<string, Usage>>, figure: (each: Usage) => number): object {
  return Object.fromEntries(Object.entries(usage).map(([service, each]) => [service, rounded(figure(each))]));
}
