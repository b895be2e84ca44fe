// Finds the installed versions of Compose, and runs docker-compose.yml as an isolated Compose project on free ports.

import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { describe } from 'vitest';
import { freePorts as reservePorts } from '../../cli/demo/launch/ports.ts';
import { type Samples, scrape } from '../../cli/demo/launch/scrape.ts';
import { projectRoot } from '../../cli/files/project-root.ts';

const run = promisify(execFile);

type MonitoredService = 'discovery' | 'provisioner' | 'nodes';
export type ComposeService = MonitoredService | 'dashboard';

const monitorPorts: Readonly<Record<MonitoredService, number>> = {
  discovery: 7411,
  provisioner: 7421,
  nodes: 7440,
};

/** Port 0 makes Docker choose a free host port. */
const freePorts = {
  DASHBOARD_PORT: '0',
  DISCOVERY_NODES_PORT: '0',
  DISCOVERY_MONITOR_PORT: '0',
  DISCOVERY_PORT: '0',
  PROVISIONER_PORT: '0',
  PROVISIONER_MONITOR_PORT: '0',
  NODES_MONITOR_PORT: '0',
};

export const hasDocker: boolean = outputOf(['docker', 'info']) !== undefined;

interface Compose {
  readonly command: readonly string[];
  readonly version: string;
}

/** Returns each installed version of Compose, newest first, or none without Docker. COMPOSE names a further program. */
function findComposes(): Compose[] {
  if (!hasDocker) return [];
  const commands = [['docker', 'compose'], ['docker-compose'], process.env.COMPOSE?.split(' ') ?? []];
  const byVersion = new Map<string, Compose>();
  for (const command of commands.filter((each) => each.length > 0)) {
    const version = outputOf([...command, 'version', '--short']);
    if (version !== undefined) byVersion.set(version, { command, version });
  }
  return [...byVersion.values()].sort((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }));
}

/**
 * Runs `define` in a suite for each version of Compose, or in a skipped one. The gate has only the newest.
 *
 * @param versions `newest` if another test runs the same Compose file with every version
 */
export function describeWithCompose(
  title: string,
  versions: 'every' | 'newest',
  define: (command: readonly string[]) => void,
): void {
  const composes = findComposes().slice(0, versions === 'newest' ? 1 : undefined);
  if (composes.length === 0) describe.skip(`${title}, without Docker and Compose`, () => define([]));
  for (const [index, { command, version }] of composes.entries()) {
    const tags = index === 0 ? [] : ['extended'];
    describe(`${title}, with Compose ${version}`, { tags }, () => define(command));
  }
}

/** Returns undefined if the command fails. */
function outputOf([program = '', ...args]: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8', timeout: 30_000 });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * Adds a step after `slipway init --compose` that publishes the site on free ports.
 *
 * @param site the site's directory, as the script names it
 * @param config the directory that XDG_CONFIG_HOME names
 */
export async function onFreePorts(
  script: string,
  site: string,
  config: string,
): Promise<{ readonly script: string; readonly ports: Readonly<Record<string, number>> }> {
  const ports = await reservePorts(['7410', '7411', '7412', '7420', '7421']);
  const edits = (edit: (from: string, to: number) => string) =>
    Object.entries(ports)
      .map(([from, to]) => edit(from, to))
      .join('; ');
  const published = edits((from, to) => `/^ *- /s/${from}:${from}"/${to}:${from}"/`);
  const dialled = edits((from, to) => `/^listen\\|"discovery:/!s/:${from}"/:${to}"/`);
  const step = [
    `sed -i '${published}' ${site}/docker-compose.yml`,
    `sed -i '${dialled}' ${site}/agent.yaml ${site}/provisioner/provisioner.yaml ${config}/slipway/contexts/*.json`,
  ].join(' && ');
  const moved = script.replace(/^slipway init .*?(?=( &&)?$)/m, (init) => `${init} && ${step}`);
  if (moved === script) throw new Error('the script has no line that starts with "slipway init"');
  return { script: moved, ports };
}

export class ComposeProject {
  readonly #command: readonly string[];
  readonly #name: string;
  readonly #variables: Readonly<Record<string, string>>;

  constructor(command: readonly string[], name: string, variables: Readonly<Record<string, string>> = {}) {
    this.#command = command;
    this.#name = name;
    this.#variables = variables;
  }

  /** Returns the same project, with these variables set for its commands. */
  with(variables: Readonly<Record<string, string>>): ComposeProject {
    return new ComposeProject(this.#command, this.#name, variables);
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
      env: { ...process.env, ...freePorts, ...this.#variables },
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
