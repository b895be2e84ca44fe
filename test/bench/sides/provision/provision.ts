// One round of provision: discovery and provisioner as they are built, with real configuration, on a swarm, until all
// nodes are confirmed.

import type { Stack } from '../../../../cli/launch/stack.js';
import { until } from '../../../../cli/launch/until.js';
import { dispose, type KeptEvents, prepareStack } from '../../fleet/stack.js';
import { type RunningSwarm, startSwarm } from '../../fleet/swarm.js';
import type { FleetOptions } from '../../options.js';
import { AnonMemoryPeaks, type Cost, Costs, descendantsOf, type Parts } from '../../process/usage.js';
import { figuresOf, patienceMs, type SideFigures } from '../side.js';
import { firstReports, positionNow } from './first-reports.js';
import { type Course, readCourse } from './timeline.js';

export interface ProvisionFigures extends SideFigures {
  readonly runs: Course['runs'];
  /** Peak anonymous memory (RssAnon) of each part until the last node was confirmed, in MiB. */
  readonly peakOwnMiB: Readonly<Record<string, number>>;
}

/** A stack whose nodes are all confirmed, and which still runs. */
export interface Provisioned {
  readonly figures: ProvisionFigures;
  readonly stack: Stack;
  /** What the services held before there was any node. */
  readonly atStart: Readonly<Record<string, Cost>>;
}

export interface ProvisionOptions {
  readonly fleet: FleetOptions;
  /** How many nodes are to be confirmed: all of them, unless some have personas with which they never are. */
  readonly confirmed?: number;
  readonly personas?: string | undefined;
  /** Where discovery does not keep all of its events, nodes are late from when they were queued, not from their first report. */
  readonly discoveryKeeps?: KeptEvents;
  readonly keep: boolean;
  /** Other nodes that the services bring into service first, so that their code is compiled. They are remembered, but not measured. */
  readonly warmNodes?: number;
  /** What is done once the services are there and the nodes are not; what it costs does not count. */
  readonly beforeNodes?: (stack: Stack) => Promise<void>;
  /** What is done once all are confirmed, before the whole event log is read, which takes memory of its own. */
  readonly afterNodes?: (stack: Stack, costs: Costs) => Promise<void>;
}

const warmingDomain = '.warming.local';

export async function runProvision(directory: string, options: ProvisionOptions): Promise<ProvisionFigures> {
  return await withProvisioned(directory, options, async ({ figures }) => figures);
}

/** Gives the stack to `use`; after that it is ended, and its folder removed unless it is to be kept. */
export async function withProvisioned<T>(
  directory: string,
  {
    fleet,
    personas,
    keep,
    beforeNodes,
    afterNodes,
    discoveryKeeps = 'ALL',
    confirmed = fleet.nodes,
    warmNodes = 0,
  }: ProvisionOptions,
  use: (provisioned: Provisioned) => Promise<T>,
): Promise<T> {
  const { tls } = fleet;
  const stack = await prepareStack(directory, { ...fleet, nodes: fleet.nodes + warmNodes }, discoveryKeeps);
  let swarm: RunningSwarm | undefined;
  try {
    const discovery = await stack.start('discovery');
    const provisioner = await stack.start('provisioner');
    await beforeNodes?.(stack);
    const begun = await positionNow(stack, tls);
    const services: Parts = { discovery: () => [discovery.pid], provisioner: () => [provisioner.pid] };
    const atStart = new Costs(services).now;
    if (warmNodes > 0) await warmUp(stack, { ...fleet, nodes: warmNodes });
    const running = await startSwarm(stack, fleet, { personas });
    swarm = running;
    const parts: Parts = {
      ...services,
      helper: () => descendantsOf(provisioner.pid),
      swarm: () => [running.pid],
    };
    const costs = new Costs(parts);
    using peaks = new AnonMemoryPeaks(parts);
    await untilConfirmed(stack, running, confirmed, warmNodes);
    const spent = costs.now;
    const peakOwnMiB = peaks.now;
    const samples = await running.metrics();
    await afterNodes?.(stack, costs);
    const course = await readCourse(stack, tls, (identity) => identity.endsWith(warmingDomain));
    const reported: ReadonlyMap<string, number> =
      discoveryKeeps === 'ALL' ? await firstReports(stack, tls, begun) : new Map();
    const latenciesMs = [...course.confirmedAt].map(
      ([identity, at]) => at - (reported.get(identity) ?? course.queuedAt.get(identity) ?? Number.NaN),
    );
    const measured = { latenciesMs, costs: spent, swarm: samples };
    const figures = { ...figuresOf(confirmed, course.times, measured), peakOwnMiB, runs: course.runs };
    return await use({ figures, stack, atStart });
  } finally {
    await swarm?.kill();
    dispose(stack, keep);
  }
}

/** These nodes come at once, whatever the time within which the measured ones do. */
async function warmUp(stack: Stack, fleet: FleetOptions): Promise<void> {
  const swarm = await startSwarm(stack, { ...fleet, withinMs: 1_000 }, { identity: `node${warmingDomain}` });
  try {
    await untilConfirmed(stack, swarm, fleet.nodes, 0);
  } finally {
    await swarm.kill();
  }
}

/**
 * The swarm is asked while there is much to do: its few metrics cost little, and the provisioner's cost it time.
 *
 * @param earlier nodes that were confirmed before this swarm's
 */
async function untilConfirmed(
  stack: Stack,
  swarm: RunningSwarm,
  nodes: number,
  earlier: number,
): Promise<void> {
  const timeoutMs = patienceMs(nodes);
  let last = 'none';
  const wait = (what: string, everyMs: number, look: () => Promise<boolean>) =>
    until(look, { what: `${nodes} nodes ${what}`, timeoutMs, everyMs }).catch((error: Error) => {
      throw new Error(`${error.message}; ${last}`);
    });
  await wait('configured', 500, async () => {
    if (stack.exitedService !== undefined)
      throw new Error(`${stack.exitedService.service} has ended: ${stack.exitedService.logFile}`);
    const count = (await swarm.metrics())?.sum('slipway_mock_node_nodes', { mode: 'configured' }) ?? 0;
    last = `${count} configured`;
    return count >= nodes;
  });
  await wait('confirmed', 100, async () => {
    const total = (await stack.metrics('provisioner'))?.sum('slipway_provisioner_confirmed_total');
    const count = (total ?? earlier) - earlier;
    last = `${count} confirmed`;
    return count >= nodes;
  });
}
