// Runs docker-compose.yml as an isolated Compose project on free ports.

import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { freePorts as reservePorts } from '../../cli/demo/launch/ports.js';
import { type Samples, scrape } from '../../cli/demo/launch/scrape.js';
import { projectRoot } from '../../cli/files/project-root.js';

const run = promisify(execFile);

type MonitoredService = 'discovery' | 'provisioner' | 'nodes';
export type ComposeService = MonitoredService | 'dashboard';

const monitorPorts: Readonly<Record<MonitoredService, number>> = {
  discovery: 7411,
  provisioner: 7421,
  nodes: 7440,
};

/** The dashboard's URL contains its port, so Docker cannot choose it. */
export const { dashboardPort } = await reservePorts(['dashboardPort']);

/** Port 0 makes Docker choose a free host port. */
const freePorts = {
  DISCOVERY_NODES_PORT: '0',
  DISCOVERY_MONITOR_PORT: '0',
  DISCOVERY_PORT: '0',
  PROVISIONER_PORT: '0',
  PROVISIONER_MONITOR_PORT: '0',
  NODES_MONITOR_PORT: '0',
};

/** Returns the Compose command, or undefined if Compose or the Docker engine is unavailable. */
export function findCompose(): readonly string[] | undefined {
  if (!succeeds(['docker', 'info'])) return undefined;
  const commands = [['docker', 'compose'], ['docker-compose']];
  return commands.find((command) => succeeds([...command, 'version']));
}

function succeeds([program, ...args]: readonly string[]): boolean {
  return program !== undefined && spawnSync(program, args, { stdio: 'ignore', timeout: 30_000 }).status === 0;
}

export class ComposeProject {
  readonly #command: readonly string[];
  readonly #name: string;

  constructor(command: readonly string[], name: string) {
    this.#command = command;
    this.#name = name;
  }

  /**
   * Runs a Compose command and returns its standard output.
   *
   * @throws Error with its standard error if it fails
   */
  async compose(...args: readonly string[]): Promise<string> {
    const [program = '', ...baseArgs] = this.#command;
    const { stdout } = await run(program, [...baseArgs, '--project-name', this.#name, ...args], {
      cwd: projectRoot(),
      env: { ...process.env, ...freePorts, DASHBOARD_PORT: String(dashboardPort) },
      maxBuffer: 64 * 1024 * 1024,
    });
    return stdout;
  }

  /** Runs `docker inspect --format` on the service's container. */
  async inspect(service: ComposeService, format: string): Promise<string> {
    const id = (await this.compose('ps', '--all', '--quiet', service)).trim();
    const { stdout } = await run('docker', ['inspect', '--format', format, id]);
    return stdout.trim();
  }

  /** Returns the service's metrics, or undefined if it does not respond. */
  async metrics(service: MonitoredService): Promise<Samples | undefined> {
    const published = await this.compose('port', service, String(monitorPorts[service]));
    return scrape(Number(published.trim().split(':').at(-1)));
  }
}
