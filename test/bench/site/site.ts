// Runs a site that `slipway init` has written, with simulated nodes that call home on their own connections.

import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { parseDocument } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import { isReady, scrape } from '../../../cli/demo/launch/scrape.ts';
import {
  type launch,
  ServiceEndedError,
  type ServiceProcess,
} from '../../../cli/demo/launch/service-process.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { siteDirectories, sitePaths } from '../../../cli/site/file-table.ts';
import type { Components } from '../process/usage.ts';
import { roundTimeoutMs } from '../sides/side.ts';

export const services = ['discovery', 'provisioner'] as const;

export type Service = (typeof services)[number];

const portNames = ['nodes', 'discovery', 'provisioner', 'discoveryMonitor', 'provisionerMonitor'] as const;

const defaultCheckInMs = 300_000;

export interface NodeGroup {
  /** The start of each name. With `web`, the nodes match the starter profile that has a template and a certificate. */
  readonly prefix: string;
  readonly nodes: number;
  readonly withinMs: number;
  /** The number of processes that share the nodes. */
  readonly simulators: number;
  /** Further flags for the mock node. */
  readonly flags: readonly string[];
}

export interface Simulator {
  readonly process: ServiceProcess;
  readonly monitorPort: number;
}

export class Site implements AsyncDisposable {
  readonly directory: string;
  readonly ports: Readonly<Record<(typeof portNames)[number], number>>;
  /** By the name of the log file. */
  readonly #running = new Map<string, ServiceProcess>();
  readonly #checkout: string;
  #paceMs = 0;

  private constructor(directory: string, ports: Site['ports'], checkout: string) {
    this.#checkout = checkout;
    this.directory = directory;
    this.ports = ports;
  }

  /**
   * Runs `slipway init`, then changes only the ports, `tls.groups` and `identify_timeout`.
   *
   * @param flags of `slipway init`
   * @param checkout the built checkout that supplies the command, the services and the nodes
   */
  static async init(
    directory: string,
    groups: readonly string[],
    checkout = projectRoot(),
    flags: readonly string[] = [],
  ): Promise<Site> {
    const site = new Site(directory, await freePorts(portNames), checkout);
    await site.slipway('init', directory, '--host', '127.0.0.1', '--no-context', ...flags);
    const { ports } = site;
    for (const service of services) {
      site.set(service, { listen: local(ports[service]), monitor_port: ports[`${service}Monitor`] });
      if (groups.length > 0) site.set(service, { 'tls.groups': groups });
    }
    site.set('discovery', { listen_nodes: local(ports.nodes) });
    // One process simulates thousands of nodes on a shared core, so Identify can be slow.
    site.set('provisioner', { discovery: local(ports.discovery), identify_timeout: '10s' });
    return site;
  }

  path(...names: readonly string[]): string {
    return join(this.directory, ...names);
  }

  /** Changes settings, given by their dotted paths, for the service's next start. Undefined removes one. */
  set(service: Service, settings: Readonly<Record<string, unknown>>): void {
    const file = this.path(sitePaths[service]);
    const document = parseDocument(readFileSync(file, 'utf8'));
    for (const [path, value] of Object.entries(settings))
      if (value === undefined) document.deleteIn(path.split('.'));
      else document.setIn(path.split('.'), value);
    writeFileSync(file, String(document));
  }

  /**
   * Sets the interval of all reports. A new node's interval grows from report_interval. With equal
   * intervals, it starts at the pace of a fleet at rest, as long as that is at most 100 check-ins per second.
   */
  setPace(paceMs: number): void {
    this.#paceMs = paceMs;
    this.set('discovery', { report_interval: `${paceMs}ms`, check_in_interval: `${paceMs}ms` });
  }

  /** The variables that connect a command as the operator, and keep it away from the user's own contexts. */
  get operatorEnv(): Record<string, string> {
    return {
      XDG_CONFIG_HOME: `${this.directory}-config`,
      SLIPWAY_PROVISIONER: local(this.ports.provisioner),
      SLIPWAY_TLS_CERT: this.path(siteDirectories.certificates, 'operator.pem'),
      SLIPWAY_TLS_KEY: this.path(siteDirectories.certificates, 'operator-key.pem'),
      SLIPWAY_TLS_CA: this.path(siteDirectories.certificates, 'ca.pem'),
    };
  }

  /** Runs a command as the operator and returns its output. Throws unless it exits with 0. */
  slipway(...args: readonly string[]): Promise<string> {
    return this.#run([], args);
  }

  /** Like {@link slipway}, and also returns the command's own resource usage, and the size of the replies that it has received. */
  async measureCommand(
    args: readonly string[],
  ): Promise<{ output: string; usage: NodeJS.ResourceUsage & { replyBytes: number } }> {
    const file = `${this.directory}.usage`;
    const hook = `import { writeFileSync } from 'node:fs';
      import { Readable } from 'node:stream';
      const { push } = Readable.prototype;
      let replyBytes = 0;
      Readable.prototype.push = function (chunk, encoding) {
        if (chunk && this.constructor.name === 'ClientHttp2Stream') replyBytes += chunk.length;
        return push.call(this, chunk, encoding);
      };
      process.on('exit', () => writeFileSync(${JSON.stringify(file)}, JSON.stringify({ ...process.resourceUsage(), replyBytes })));`;
    const output = await this.#run(['--import', `data:text/javascript,${encodeURIComponent(hook)}`], args);
    return { output, usage: JSON.parse(readFileSync(file, 'utf8')) };
  }

  async #run(nodeOptions: readonly string[], args: readonly string[]): Promise<string> {
    const env = { ...process.env, ...this.operatorEnv };
    const command = [...nodeOptions, join(this.#checkout, 'dist/cli/main.js'), ...args];
    return (await promisify(execFile)(process.execPath, command, { env, maxBuffer: 1 << 28 })).stdout;
  }

  /** Starts a service, or restarts it with SIGTERM, and waits until it is ready. */
  async start(service: Service): Promise<void> {
    await this.launch(service, service, ['--config', this.path(sitePaths[service])]);
    await this.until(`${service} ready`, 0, () => isReady(this.ports[`${service}Monitor`]));
  }

  async stop(name: string, signal: NodeJS.Signals): Promise<void> {
    const running = this.#running.get(name);
    this.#running.delete(name);
    await running?.end(signal);
  }

  pid(name: string): number {
    return this.#running.get(name)?.pid ?? Number.NaN;
  }

  get components(): Components {
    return Object.fromEntries(services.map((service) => [service, () => [this.pid(service)]]));
  }

  /** Sums a service's metric, named without its prefix. Returns NaN if the service does not respond. */
  async metric(service: Service, name: string, labels: Record<string, string> = {}): Promise<number> {
    const samples = await scrape(this.ports[`${service}Monitor`]);
    return samples?.sum(`slipway_${service}_${name}`, labels) ?? Number.NaN;
  }

  /** Starts nodes that have a node key, and a new certificate and connection for each boot. */
  startNodes({ prefix, nodes, withinMs, simulators, flags }: NodeGroup): Promise<Simulator[]> {
    const start = async (index: number) => {
      const { monitorPort } = await freePorts(['monitorPort']);
      const name = `${prefix}-${index}`;
      const args = [
        ...['--nodes', String(Math.ceil((nodes - index) / simulators)), '--start-within', `${withinMs}ms`],
        ...['--identity', `${name}.example.invalid`, '--node-key', '--jwt-file', this.path(sitePaths.token)],
        ...['--discovery', local(this.ports.nodes), '--call-home', '--streams-per-connection', '1'],
        ...['--monitor-host', '127.0.0.1', '--monitor-port', String(monitorPort), ...flags],
      ];
      return { process: await this.launch(name, 'mock-node', args), monitorPort };
    };
    return Promise.all(Array.from({ length: Math.min(simulators, nodes) }, (_, index) => start(index)));
  }

  async stopNodes(simulators: readonly Simulator[]): Promise<void> {
    for (const [name, running] of this.#running) {
      if (simulators.some(({ process }) => process === running)) await this.stop(name, 'SIGKILL');
    }
  }

  /** Polls the simulators, because scraping a service would add to its CPU time. */
  async untilConfigured(simulators: readonly Simulator[], nodes: number): Promise<void> {
    const isConfigured = async () => {
      let configured = 0;
      for (const { monitorPort } of simulators)
        configured +=
          (await scrape(monitorPort))?.sum('slipway_mock_node_nodes', { mode: 'configured' }) ?? 0;
      return configured >= nodes;
    };
    await this.until(`${nodes} nodes configured`, nodes, isConfigured);
  }

  /** @param total includes the nodes that this provisioner process confirmed earlier */
  async untilConfirmed(total: number): Promise<void> {
    const isConfirmed = async () => (await this.metric('provisioner', 'confirmed_total')) >= total;
    await this.until(`${total} nodes confirmed`, total, isConfirmed);
  }

  /** Waits for a condition, with a timeout that suits `nodes` and their pace. Throws if a process has exited. */
  async until(what: string, nodes: number, poll: () => Promise<boolean>, everyMs = 250): Promise<void> {
    const pollIfRunning = () => {
      for (const running of this.#running.values()) if (running.exit) throw new ServiceEndedError(running);
      return poll();
    };
    // Discovery spreads a burst of check-ins over twice the interval, and the nodes add jitter.
    const timeoutMs = 3 * Math.max(this.#paceMs, defaultCheckInMs) + roundTimeoutMs(nodes);
    await until(pollIfRunning, { what, timeoutMs, everyMs });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.values()].map((running) => running.end('SIGKILL')));
  }

  /** Starts a process that logs to NAME.log, after stopping any earlier one of that name. */
  async launch(name: string, service: ServiceName, args: readonly string[]): Promise<ServiceProcess> {
    await this.#running.get(name)?.end('SIGTERM');
    // Releases before 0.5.0 have the launcher in cli/launch.
    const folder = existsSync(join(this.#checkout, 'dist/cli/launch')) ? 'launch' : 'demo/launch';
    const launcher: { launch: typeof launch } = await import(
      pathToFileURL(join(this.#checkout, 'dist/cli', folder, 'service-process.js')).href
    );
    const started = await launcher.launch({ service, args, logFile: this.path(`${name}.log`) });
    this.#running.set(name, started);
    return started;
  }
}

function local(port: number): string {
  return `127.0.0.1:${port}`;
}
