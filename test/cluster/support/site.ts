// A site for cluster tests: PostgreSQL, two discovery instances, provisioners and swarms of mock nodes. The services and
// the nodes have the settings of `slipway init`.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { scrape } from '../../../cli/demo/launch/scrape.ts';
import { launch, type ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { schemaOf } from '../../../services/provisioner/state/store/postgres/database.ts';
import { ClusterMember } from '../../support/e2e/cluster.ts';
import { agentFlags, webProfile } from '../../support/e2e/init-stack.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import type { PostgresServer } from '../../support/postgres/server.ts';

/** Longer than the default, so that a busy machine does not look like a frozen member. */
const lease = process.env.CLUSTER_LEASE ?? '5s';

export interface Swarm {
  /** The number of configurations that its nodes have committed. */
  committed(): Promise<number>;
  end(): Promise<unknown>;
}

export class ClusterSite {
  readonly stack: Stack;
  readonly #postgres: PostgresServer;
  readonly #database: string;
  /** The port for node reports of each discovery instance. */
  readonly #registries: readonly number[];
  #swarms = 0;

  private constructor(stack: Stack, postgres: PostgresServer, database: string, registries: number[]) {
    this.stack = stack;
    this.#postgres = postgres;
    this.#database = database;
    this.#registries = registries;
  }

  /** Starts discovery. Every process is killed after the test. */
  static async start(
    postgres: PostgresServer,
    settings: Readonly<Record<string, unknown>> = {},
    profiles: readonly object[] = [webProfile],
  ): Promise<ClusterSite> {
    const second = await freePorts(['consumers', 'nodes']);
    const stack = await prepareStack({
      nodes: 0,
      profiles,
      // No discovery cycle runs during a test, so a takeover cannot rely on one.
      discovery: { interval: '1h', report_interval: '1m', max_reports_per_second: 2_000 },
      provisioner: settings,
    });
    const listen = `127.0.0.1:${second.consumers}`;
    const edit = (from: string, to: string, changes: object) =>
      writeFileSync(to, stringify({ ...parse(readFileSync(from, 'utf8')), ...changes }));
    const discovery = [`localhost:${stack.ports.consumers}`, listen];
    edit(stack.configFile('provisioner'), stack.configFile('provisioner'), { discovery });
    const config = join(stack.directory, 'discovery-2.yaml');
    edit(stack.configFile('discovery'), config, {
      listen,
      listen_nodes: `127.0.0.1:${second.nodes}`,
      monitor_port: 0,
    });
    const logFile = join(stack.directory, 'discovery-2.log');
    killAfterTest(await launch({ service: 'discovery', args: ['--config', config], logFile }));
    await stack.start('discovery');
    const { name } = await postgres.createDatabase();
    return new ClusterSite(stack, postgres, name, [stack.ports.nodes, second.nodes]);
  }

  /** Prepares a provisioner that reaches PostgreSQL through its own proxy. */
  async addMember(name: string): Promise<{ readonly member: ClusterMember; readonly link: FaultProxy }> {
    const link = await FaultProxy.start({ target: `127.0.0.1:${this.#postgres.port}` });
    const url = this.#postgres.url(this.#database, Number(link.address.split(':')[1]));
    const member = await ClusterMember.prepare(this.stack, { name, url, lease });
    onTestFinished(async () => {
      await member.end('SIGKILL');
      await link[Symbol.asyncDispose]();
    });
    return { member, link };
  }

  /** Starts nodes named `PREFIX-00001.test` and so on. Swarms report to the two discovery instances in turn. */
  async addSwarm(prefix: string, nodes: number, flags: readonly string[] = []): Promise<Swarm> {
    const { directory, nodesDirectory, trust } = this.stack;
    const ports = await freePorts(['monitor']);
    const registry = this.#registries[this.#swarms++ % this.#registries.length];
    const args = [
      ...['--nodes', String(nodes), '--identity', `${prefix}.test`, '--dir', nodesDirectory],
      ...agentFlags(),
      '--share-certificate',
      ...['--discovery', `127.0.0.1:${registry}`, '--jwt-file', trust?.provisioningToken ?? ''],
      ...['--monitor-host', '127.0.0.1', '--monitor-port', String(ports.monitor), ...flags],
    ];
    const swarm = await launch({ service: 'mock-node', args, logFile: join(directory, `${prefix}.log`) });
    killAfterTest(swarm);
    return {
      committed: async () =>
        (await scrape(ports.monitor))?.sum('slipway_mock_node_configurations_total') ?? 0,
      end: () => swarm.end('SIGKILL'),
    };
  }

  /** Queries the site's schema, for which `$schema` stands, without going through a provisioner. */
  sql<Row extends object>(text: string): Promise<Row[]> {
    return this.#postgres.sql<Row>(this.#database, text.replaceAll('$schema', schemaOf('demo')));
  }
}

function killAfterTest(started: ServiceProcess): void {
  onTestFinished(async () => void (await started.end('SIGKILL')));
}
