// The `cluster` benchmark: takeover time, scaling with a slow helper, and CPU per node against the embedded store.

import { chmodSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { until } from '../../../cli/demo/launch/until.ts';
import { schemaOf } from '../../../services/provisioner/state/store/postgres/database.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { ClusterMember, untilBalanced } from '../../support/e2e/cluster.ts';
import { PostgresServer } from '../../support/postgres/server.ts';
import { helperSettings } from '../fleet/helper.ts';
import { dispose, prepareStack } from '../fleet/stack.ts';
import { type RunningSwarm, startSwarm } from '../fleet/swarm.ts';
import type { BenchOptions, FleetOptions } from '../options.ts';
import { descendantsOf, UsageMeter } from '../process/usage.ts';
import { runProvision } from '../sides/provision/provision.ts';
import { roundTimeoutMs } from '../sides/side.ts';
import { median, rounded } from '../statistics.ts';

/** Limits each member to 4 nodes per second, so that the helper is the limit even on a busy machine. */
const slowHelper = {
  helper: `sh -c ${quoteWord(`sleep 1; exec ${helperSettings('exec-sh').helper}`)}`,
  helper_mode: 'exec',
  helper_concurrency: 4,
  // More workers would only wait, after a burst of handshakes that can overload the one swarm process.
  workers: 8,
};

/** About 40 s of work for each member with the slow helper. */
const slowNodesPerMember = 160;

interface RunningCluster {
  readonly members: readonly ClusterMember[];
  startNodes(): Promise<RunningSwarm>;
  /** Waits until this many nodes are confirmed, and returns the rate of successful runs per second. */
  untilConfirmed(nodes: number): Promise<number>;
}

export async function measureCluster(
  { fleet, rounds, keep }: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  // Under root, PostgreSQL runs as another user, which must reach its folder in the benchmark's directory.
  chmodSync(dirname(newDirectory()), 0o711);
  await using postgres = await PostgresServer.create();
  const run = <T>(
    size: number,
    nodes: number,
    settings: object,
    use: (cluster: RunningCluster) => Promise<T>,
  ) =>
    withCluster(
      { postgres, directory: newDirectory(), fleet: { ...fleet, nodes }, size, settings, keep },
      use,
    );

  const takeoversMs = await run(3, 3 * slowNodesPerMember, slowHelper, (cluster) =>
    takeovers(cluster, rounds),
  );
  progress(`takeover after SIGKILL: ${takeoversMs.join(', ')} ms`);

  const sizes: { members: number; nodesPerSecond: number }[] = [];
  for (const members of [1, 2, 3]) {
    const nodes = members * slowNodesPerMember;
    const nodesPerSecond = await run(members, nodes, slowHelper, async (cluster) => {
      await cluster.startNodes();
      return rounded(await cluster.untilConfirmed(nodes));
    });
    sizes.push({ members, nodesPerSecond });
    progress(`${members} members with a slow helper: ${nodesPerSecond} nodes/s`);
  }
  const [one = 0, two = 0, three = 0] = sizes.map(({ nodesPerSecond }) => nodesPerSecond);

  const embedded: number[] = [];
  const shared: { provisioner: number; postgres: number }[] = [];
  for (let round = 1; round <= rounds; round++) {
    embedded.push((await runProvision(newDirectory(), { fleet, keep })).cpuMsPerNode.provisioner ?? 0);
    shared.push(await run(1, fleet.nodes, {}, (cluster) => cpuPerNode(cluster, postgres, fleet.nodes)));
    progress(
      `CPU per node, round ${round}: embedded ${embedded.at(-1)} ms, cluster ${shared.at(-1)?.provisioner} ms`,
    );
  }
  const cpuMsPerNodeCluster = median(shared.map(({ provisioner }) => provisioner));

  return {
    takeoverMs: median(takeoversMs),
    slowestTakeoverMs: Math.max(...takeoversMs),
    gainOfSecondMember: rounded((two - one) / one),
    gainOfThirdMember: rounded((three - two) / one),
    cpuMsPerNodeEmbedded: median(embedded),
    cpuMsPerNodeCluster,
    cpuRatio: rounded(cpuMsPerNodeCluster / median(embedded)),
    cpuMsPerNodePostgres: median(shared.map((each) => each.postgres)),
    sizes,
  };
}

/** Kills members in turn while nodes wait, and measures the time until the others work on all partitions. */
async function takeovers({ members, startNodes, untilConfirmed }: RunningCluster, rounds: number) {
  await startNodes();
  await untilConfirmed(50);
  const times: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const victim = members[round % members.length];
    const killedAt = performance.now();
    await victim?.end('SIGKILL');
    await untilBalanced(members.filter((member) => member !== victim));
    times.push(Math.round(performance.now() - killedAt));
    await victim?.start();
    await untilBalanced(members);
  }
  return times;
}

async function cpuPerNode(cluster: RunningCluster, postgres: PostgresServer, nodes: number) {
  const postmaster = Number.parseInt(readFileSync(join(postgres.folder, 'data/postmaster.pid'), 'utf8'), 10);
  const swarm = await cluster.startNodes();
  const meter = new UsageMeter({
    provisioner: () => cluster.members.map(({ pid }) => pid),
    postgres: () => [postmaster, ...descendantsOf(postmaster)],
  });
  // Poll the swarm first, because queries would add to the measured CPU time.
  const configured = async () =>
    (await swarm.metrics())?.sum('slipway_mock_node_nodes', { mode: 'configured' });
  const wait = { what: `${nodes} nodes configured`, timeoutMs: roundTimeoutMs(nodes), everyMs: 500 };
  await until(async () => (await configured()) === nodes, wait);
  await cluster.untilConfirmed(nodes);
  const spent = meter.now;
  const perNode = (part: string) => rounded((spent[part]?.cpuMs ?? 0) / nodes);
  return { provisioner: perNode('provisioner'), postgres: perNode('postgres') };
}

interface ClusterOptions {
  readonly postgres: PostgresServer;
  readonly directory: string;
  readonly fleet: FleetOptions;
  readonly size: number;
  readonly settings: object;
  readonly keep: boolean;
}

async function withCluster<T>(
  { postgres, directory, fleet, size, settings, keep }: ClusterOptions,
  use: (cluster: RunningCluster) => Promise<T>,
): Promise<T> {
  const stack = await prepareStack(directory, fleet);
  const { name: database, url } = await postgres.createDatabase();
  const members = await Promise.all(
    Array.from({ length: size }, (_, index) =>
      ClusterMember.prepare(stack, { name: `p${index + 1}`, url }, settings),
    ),
  );
  let swarm: RunningSwarm | undefined;
  const startNodes = async () => {
    swarm = await startSwarm(stack, fleet);
    return swarm;
  };
  const untilConfirmed = (nodes: number) =>
    until(
      async () => {
        const [row] = await postgres.sql<{ confirmed: number; rate: number | null }>(
          database,
          `select (count(*) filter (where type = 'NODE_CONFIRMED'))::int as confirmed,
                  1000 * count(*) filter (where outcome = 'PROVISIONED')
                    / (max(at) filter (where type = 'RUN_FINISHED') - min(at) filter (where type = 'RUN_STARTED')) as rate
             from ${schemaOf('demo')}.events`,
        );
        return row !== undefined && row.confirmed >= nodes && (row.rate ?? false);
      },
      { what: `${nodes} nodes confirmed`, timeoutMs: roundTimeoutMs(nodes), everyMs: 500 },
    );
  try {
    await stack.start('discovery');
    await Promise.all(members.map((member) => member.start()));
    await untilBalanced(members);
    return await use({ members, startNodes, untilConfirmed });
  } finally {
    await swarm?.kill();
    await Promise.all(members.map((member) => member.end('SIGKILL')));
    dispose(stack, keep);
  }
}
