// Runs discovery, the provisioner and a swarm of nodes on loopback, as processes that can be killed and restarted
// at the same address. Used by the demo, the end-to-end tests and the benchmarks.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import {
  discoveryConfig,
  type Layout,
  needsTrust,
  nodesDirectory,
  type Ports,
  portNames,
  provisionerConfig,
  type StackOptions,
  swarmFlags,
} from './configuration.ts';
import { freePorts } from './ports.ts';
import type { ServiceName } from './programs.ts';
import { isReady, type Samples, scrape } from './scrape.ts';
import { type Exit, launch, ServiceEndedError, type ServiceProcess } from './service-process.ts';
import { makeTrust, type Trust } from './trust.ts';
import { until } from './until.ts';

export interface StartOptions {
  /** Default true. */
  readonly untilReady?: boolean;
  /** Cancels the wait for readiness. The service keeps running. */
  readonly signal?: AbortSignal | undefined;
}

/** The connection options of the client and of the commands. */
export type OperatorConnection = { readonly provisioner: string } & (
  | { readonly insecure: true }
  | Readonly<Record<'tlsCert' | 'tlsKey' | 'tlsCa', string>>
);

const readyWithinMs = 60_000;

/** Extra time for each node. A swarm is ready when its last node has booted, and shares the CPU with the provisioner. */
const bootMsPerNode = 200;

export class Stack {
  readonly directory: string;
  readonly ports: Ports;
  /** Certificates, keys and token. Undefined if neither TLS nor any feature is enabled. */
  readonly trust: Trust | undefined;
  readonly #layout: Layout;
  readonly #running = new Map<string, ServiceProcess>();

  private constructor(layout: Layout) {
    this.directory = layout.options.directory;
    this.ports = layout.ports;
    this.trust = layout.trust;
    this.#layout = layout;
  }

  /** Reserves ports, creates credentials and writes the configuration, without starting any service. */
  static async prepare(options: StackOptions): Promise<Stack> {
    mkdirSync(options.directory, { recursive: true });
    const trust = needsTrust(options)
      ? await makeTrust(join(options.directory, 'trust'), options.credentials)
      : undefined;
    const stack = new Stack({ options, ports: await freePorts(portNames), trust });
    stack.#write('discovery', discoveryConfig(stack.#layout));
    stack.#write('provisioner', provisionerConfig(stack.#layout));
    return stack;
  }

  get options(): StackOptions {
    return this.#layout.options;
  }

  /** The folder with the nodes' state, one subfolder per identity. */
  get nodesDirectory(): string {
    return nodesDirectory(this.directory);
  }

  /** How to reach the provisioner with the certificate `operator`, or without TLS if the stack has no credentials. */
  get operatorConnection(): OperatorConnection {
    const provisioner = `127.0.0.1:${this.ports.provisioner}`;
    if (this.trust === undefined) return { provisioner, insecure: true };
    const { certificates } = this.trust;
    return {
      provisioner,
      tlsCert: join(certificates, 'operator.pem'),
      tlsKey: join(certificates, 'operator-key.pem'),
      tlsCa: join(certificates, 'ca.pem'),
    };
  }

  /**
   * Starts one service and waits until it is ready, unless `untilReady` is false.
   *
   * @throws ServiceEndedError if it exits before it is ready
   */
  async start(service: ServiceName, options: StartOptions = {}): Promise<ServiceProcess> {
    options.signal?.throwIfAborted();
    const started = await launch({
      service,
      args: service === 'mock-node' ? swarmFlags(this.#layout) : ['--config', this.configFile(service)],
      logFile: this.logFile(service),
      env: this.#layout.options.env,
    });
    this.#running.set(service, started);
    if (options.untilReady ?? true) await this.#untilReady(started, options.signal);
    return started;
  }

  /** Starts all three, nodes last. */
  async startAll(signal?: AbortSignal): Promise<Readonly<Record<ServiceName, ServiceProcess>>> {
    const discovery = await this.start('discovery', { signal });
    const provisioner = await this.start('provisioner', { signal });
    return { discovery, provisioner, 'mock-node': await this.start('mock-node', { signal }) };
  }

  /** Starts another mock-node process with exactly these flags, and does not wait for it. It ends with the stack. */
  async addSwarm(name: string, args: readonly string[]): Promise<void> {
    const logFile = join(this.directory, `${name}.log`);
    const { env } = this.#layout.options;
    this.#running.set(name, await launch({ service: 'mock-node', args, logFile, env }));
  }

  /** Sends a signal to a service, if it is running, and waits for it to exit. */
  async end(service: ServiceName, signal: NodeJS.Signals = 'SIGTERM'): Promise<Exit | undefined> {
    const running = this.#running.get(service);
    this.#running.delete(service);
    return running?.end(signal);
  }

  /**
   * Stops all services, the provisioner first so that its active runs can finish. Kills those that are still
   * running after `withinMs`.
   */
  async endAll(withinMs = 30_000): Promise<void> {
    const timer = setTimeout(() => this.killAll(), withinMs);
    await this.#running.get('provisioner')?.end('SIGTERM');
    await Promise.all([...this.#running.values()].map((running) => running.end('SIGTERM')));
    this.#running.clear();
    clearTimeout(timer);
  }

  killAll(): void {
    for (const running of this.#running.values()) void running.end('SIGKILL');
  }

  /** A service that exited without being stopped, if there is one. */
  get exitedService(): ServiceProcess | undefined {
    return [...this.#running.values()].find(({ exit }) => exit !== undefined);
  }

  /** @throws ServiceEndedError if a service has failed. A swarm exits normally once all its nodes have been shut down. */
  throwIfFailed(): void {
    const { exitedService } = this;
    if (exitedService !== undefined && exitedService.exit?.code !== 0)
      throw new ServiceEndedError(exitedService);
  }

  configFile(service: ServiceName): string {
    return join(this.directory, `${service}.yaml`);
  }

  logFile(service: ServiceName): string {
    return join(this.directory, `${service}.log`);
  }

  /** Returns the service's metrics, or undefined if it does not respond. */
  metrics(service: ServiceName): Promise<Samples | undefined> {
    return scrape(this.#monitorPort(service));
  }

  async #untilReady(started: ServiceProcess, signal: AbortSignal | undefined): Promise<void> {
    const nodes = started.service === 'mock-node' ? this.#layout.options.nodes : 0;
    const timeoutMs = readyWithinMs + nodes * bootMsPerNode;
    await until(
      () => {
        if (started.exit !== undefined) throw new ServiceEndedError(started);
        return isReady(this.#monitorPort(started.service));
      },
      { what: `${started.service} ready (its log is ${started.logFile})`, timeoutMs, signal },
    );
  }

  #monitorPort(service: ServiceName): number {
    switch (service) {
      case 'discovery':
        return this.ports.discoveryMonitor;
      case 'provisioner':
        return this.ports.provisionerMonitor;
      case 'mock-node':
        return this.ports.swarmMonitor;
    }
  }

  #write(service: ServiceName, config: Readonly<Record<string, unknown>>): void {
    writeFileSync(this.configFile(service), stringify(config), { mode: 0o600 });
  }
}
