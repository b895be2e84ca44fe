// Runs several provisioner processes as a cluster, with the settings and credentials of a stack's provisioner.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ChannelCredentials, type Client, credentials } from '@grpc/grpc-js';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { isReady, type Samples, scrape } from '../../../cli/demo/launch/scrape.ts';
import {
  type Exit,
  launch,
  ServiceEndedError,
  type ServiceProcess,
} from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { shareOf } from '../../../services/provisioner/cluster/placement.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';

const timeoutMs = 120_000;

export class ClusterMember {
  readonly name: string;
  readonly address: string;
  readonly logFile: string;
  readonly configFile: string;
  readonly monitorPort: number;
  #process: ServiceProcess | undefined;

  private constructor(prefix: string, name: string, ports: Readonly<Record<'api' | 'monitor', number>>) {
    this.name = name;
    this.address = `127.0.0.1:${ports.api}`;
    this.logFile = `${prefix}.log`;
    this.configFile = `${prefix}.yaml`;
    this.monitorPort = ports.monitor;
  }

  /** Writes the member's configuration, without starting it. */
  static async prepare(
    stack: Stack,
    cluster: { readonly name: string; readonly url: string; readonly lease?: string },
    settings: object = {},
  ): Promise<ClusterMember> {
    const ports = await freePorts(['api', 'monitor']);
    const prefix = join(stack.directory, `${cluster.name}-${ports.api}`);
    const member = new ClusterMember(prefix, cluster.name, ports);
    const shared = parse(readFileSync(stack.configFile('provisioner'), 'utf8'));
    const own = { listen: member.address, monitor_port: ports.monitor, data_dir: prefix, cluster };
    writeFileSync(member.configFile, stringify({ ...shared, ...own, empty_store: 'open', ...settings }));
    return member;
  }

  get pid(): number {
    if (this.#process === undefined) throw new Error(`${this.name} is not running`);
    return this.#process.pid;
  }

  /** @throws ServiceEndedError if it exits before it is ready */
  async start(): Promise<void> {
    const args = ['--config', this.configFile];
    const started = await launch({ service: 'provisioner', args, logFile: this.logFile });
    this.#process = started;
    const poll = () => {
      if (started.exit !== undefined) throw new ServiceEndedError(started);
      return this.isReady();
    };
    await until(poll, { what: `${this.name} is ready (its log is ${this.logFile})`, timeoutMs });
  }

  async end(signal: NodeJS.Signals): Promise<Exit | undefined> {
    const running = this.#process;
    this.#process = undefined;
    return running?.end(signal);
  }

  isReady(): Promise<boolean> {
    return isReady(this.monitorPort);
  }

  metrics(): Promise<Samples | undefined> {
    return scrape(this.monitorPort);
  }
}

/** Resolves when these members, and no others, work on all the partitions in their final division. */
export async function untilBalanced(members: readonly ClusterMember[], everyMs = 100): Promise<void> {
  const names = members.map(({ name }) => name);
  const shares = names.map((name) => shareOf(name, names).size);
  const hasShare = async (member: ClusterMember, index: number) => {
    const samples = await member.metrics();
    const owned = samples?.sum('slipway_provisioner_cluster_partitions_owned');
    return samples?.sum('slipway_provisioner_cluster_lease_valid') === 1 && owned === shares[index];
  };
  await until(async () => (await Promise.all(members.map(hasShare))).every(Boolean), {
    what: `${names.join(', ')} own their shares`,
    timeoutMs,
    everyMs,
  });
}

/** Creates a client with one of the certificates of a stack, or without TLS if it has none. The caller closes it. */
export function clientAs<T extends Client>(
  role: 'viewer' | 'operator' | 'provisioner',
  Class: new (address: string, credentials: ChannelCredentials, options: object) => T,
  { trust }: Stack,
  { address }: Pick<ClusterMember, 'address'>,
): T {
  if (trust === undefined) return new Class(address, credentials.createInsecure(), serviceChannelOptions);
  const read = (file: string) => readFileSync(join(trust.certificates, `${file}.pem`));
  const tls = credentials.createSsl(read('ca'), read(`${role}-key`), read(role));
  return new Class(address, tls, { ...serviceChannelOptions, 'grpc.ssl_target_name_override': 'localhost' });
}
