// Runs one round of `provision`: the built discovery and provisioner services provision a swarm until all nodes are
// confirmed.

import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import { until } from '../../../../cli/demo/launch/until.ts';
import { dispose, type EventRetention, prepareStack } from '../../fleet/stack.ts';
import { type RunningSwarm, startSwarm } from '../../fleet/swarm.ts';
import type { FleetOptions } from '../../options.ts';
import {
  AnonMemoryPeaks,
  type Components,
  descendantsOf,
  type Usage,
  UsageMeter,
} from '../../process/usage.ts';
import { figuresOf, roundTimeoutMs, type SideFigures } from '../side.ts';
import { currentPosition, firstReports } from './first-reports.ts';
import { readTimeline, type Timeline } from './timeline.ts';

export interface ProvisionFigures extends SideFigures {
  readonly runs: Timeline['runs'];
  /** Peak anonymous memory (RssAnon) of each component up to the last confirmation. */
  readonly peakOwnMiB: Readonly<Record<string, number>>;
}

/** A running stack whose nodes are all confirmed. */
export interface Provisioned {
  readonly figures: ProvisionFigures;
  readonly stack: Stack;
  /** Resource usage of the services before any node started. */
  readonly atStart: Readonly<Record<string, Usage>>;
}

export interface ProvisionOptions {
  readonly fleet: FleetOptions;
  /** Number of confirmations to wait for. Defaults to all nodes; some personas are never confirmed. */
  readonly confirmed?: number;
  readonly personas?: string | undefined;
  /** Extra flags for the mock node. */
  readonly swarmFlags?: readonly string[];
  /** Unless this is `ALL`, latency is measured from when a node was queued instead of from its first report. */
  readonly discoveryRetention?: EventRetention;
  readonly keep: boolean;
  /** Extra nodes provisioned first to warm up the JIT compiler. They stay in memory but are not measured. */
  readonly warmNodes?: number;
  /** Runs after the services start and before the nodes do. Its CPU time is not counted. */
  readonly beforeNodes?: (stack: Stack) => Promise<void>;
  /** Runs after the last confirmation and before the event log is read, which increases memory use. */
  readonly afterNodes?: (stack: Stack, costs: UsageMeter) => Promise<void>;
}

const warmUpDomain = '.warming.local';

export async function runProvision(directory: string, options: ProvisionOptions): Promise<ProvisionFigures> {
  return await withProvisioned(directory, options, async ({ figures }) => figures);
}

/** Provisions the fleet and calls `use`. Then kills the stack and removes its directory unless `keep` is set. */
export async function withProvisioned<T>(
  directory: string,
  {
    fleet,
    personas,
    swarmFlags = [],
    keep,
    beforeNodes,
    afterNodes,
    discoveryRetention = 'ALL',
    confirmed = fleet.nodes,
    warmNodes = 0,
  }: ProvisionOptions,
  use: (provisioned: Provisioned) => Promise<T>,
): Promise<T> {
  const { tls } = fleet;
  const stack = await prepareStack(
    directory,
    { ...fleet, nodes: fleet.nodes + warmNodes },
    discoveryRetention,
  );
  let swarm: RunningSwarm | undefined;
  try {
    const discovery = await stack.start('discovery');
    const provisioner = await stack.start('provisioner');
    await beforeNodes?.(stack);
    const startPosition = await currentPosition(stack, tls);
    const services: Components = { discovery: () => [discovery.pid], provisioner: () => [provisioner.pid] };
    const atStart = new UsageMeter(services).now;
    if (warmNodes > 0) await warmUp(stack, { ...fleet, nodes: warmNodes });
    const running = await startSwarm(stack, fleet, { personas, flags: swarmFlags });
    swarm = running;
    const parts: Components = {
      ...services,
      helper: () => descendantsOf(provisioner.pid),
      swarm: () => [running.pid],
    };
    const costs = new UsageMeter(parts);
    using peaks = new AnonMemoryPeaks(parts);
    await untilConfirmed(stack, running, confirmed, warmNodes);
    const spent = costs.now;
    const peakOwnMiB = peaks.now;
    const samples = await running.metrics();
    await afterNodes?.(stack, costs);
    const timeline = await readTimeline(stack, tls, (identity) => identity.endsWith(warmUpDomain));
    const reported: ReadonlyMap<string, number> =
      discoveryRetention === 'ALL' ? await firstReports(stack, tls, startPosition) : new Map();
    const latenciesMs = [...timeline.confirmedAt].map(
      ([identity, at]) => at - (reported.get(identity) ?? timeline.queuedAt.get(identity) ?? Number.NaN),
    );
    const measured = { latenciesMs, costs: spent, swarm: samples };
    const figures = { ...figuresOf(confirmed, timeline.times, measured), peakOwnMiB, runs: timeline.runs };
    return await use({ figures, stack, atStart });
  } finally {
    await swarm?.kill();
    dispose(stack, keep);
  }
}

/** Provisions the warm-up nodes. They start within one second, regardless of --within. */
async function warmUp(stack: Stack, fleet: FleetOptions): Promise<void> {
  const swarm = await startSwarm(stack, { ...fleet, withinMs: 1_000 }, { identity: `node${warmUpDomain}` });
  try {
    await untilConfirmed(stack, swarm, fleet.nodes, 0);
  } finally {
    await swarm.kill();
  }
}

/**
 * Waits until `nodes` nodes are confirmed. Polls the swarm's metrics until the nodes are configured, because scraping
 * the provisioner would add to its measured CPU time.
 *
 * @param earlier number of nodes confirmed before this swarm started
 */
async function untilConfirmed(
  stack: Stack,
  swarm: RunningSwarm,
  nodes: number,
  earlier: number,
): Promise<void> {
  const timeoutMs = roundTimeoutMs(nodes);
  let last = 'none';
  const wait = (what: string, everyMs: number, poll: () => Promise<boolean>) =>
    until(poll, { what: `${nodes} nodes ${what}`, timeoutMs, everyMs }).catch((error: Error) => {
      throw new Error(`${error.message}; ${last}`);
    });
  await wait('configured', 500, async () => {
    if (stack.exitedService !== undefined)
      throw new Error(
        `${stack.exitedService.service} exited unexpectedly; see ${stack.exitedService.logFile}`,
      );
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
