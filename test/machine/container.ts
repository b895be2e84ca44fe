// Docker containers that run systemd as PID 1.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '../../cli/demo/launch/until.ts';
import { projectRoot } from '../../cli/files/project-root.ts';

/** Runs the docker command and returns its output. Rejects with its error output if it fails. */
export async function docker(...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('docker', args, { maxBuffer: 64 * 1024 * 1024 });
  return stdout.trim();
}

export interface ContainerOptions {
  /** The stage of test/machine/Dockerfile. */
  readonly target: 'site' | 'host' | 'node' | 'server' | 'cloud' | 'daemons';
  /** The Docker network, which also prefixes the container's name. */
  readonly network: string;
  readonly hostname: string;
  /** Another name in the network. */
  readonly alias?: string;
  /** Read-only bind mounts, as `source:destination`. */
  readonly mounts: readonly string[];
  /** Further Linux capabilities. */
  readonly capabilities?: readonly string[];
}

export class Container {
  readonly #options: ContainerOptions;
  readonly #name: string;

  constructor(options: ContainerOptions) {
    this.#options = options;
    this.#name = `${options.network}-${options.hostname}`;
  }

  /** Builds the image, starts the container and waits until systemd has booted. */
  async start(): Promise<void> {
    const { target, network, hostname, alias = hostname, mounts, capabilities = [] } = this.#options;
    const image = `slipway-test-machine-${target}`;
    await docker('build', '--target', target, '--tag', image, join(projectRoot(), 'test/machine'));
    await docker(
      ...['run', '--detach', '--name', this.#name, ...mounts.flatMap((mount) => ['--volume', `${mount}:ro`])],
      ...[
        '--network',
        network,
        '--hostname',
        hostname,
        '--network-alias',
        hostname,
        '--network-alias',
        alias,
      ],
      // systemd mounts file systems and manages the container's cgroup. It does not need --privileged.
      ...['--cap-add', 'SYS_ADMIN', '--security-opt', 'apparmor=unconfined', '--cgroupns', 'private'],
      ...capabilities.flatMap((capability) => ['--cap-add', capability]),
      ...['--tmpfs', '/run', '--tmpfs', '/run/lock', image],
    );
    await this.waitFor('systemctl is-active multi-user.target');
  }

  /** Runs a shell script as root and returns its output. Rejects at the first command that fails. */
  run(script: string): Promise<string> {
    return docker('exec', this.#name, 'sh', '-ec', script);
  }

  /** Runs a script that installs from a package registry. The container is otherwise only in its internal network. */
  async runOnline(script: string): Promise<string> {
    await docker('network', 'connect', 'bridge', this.#name);
    try {
      return await this.run(script);
    } finally {
      await docker('network', 'disconnect', 'bridge', this.#name);
    }
  }

  succeeds(script: string): Promise<boolean> {
    return this.run(script).then(
      () => true,
      () => false,
    );
  }

  /** Repeats a script until it succeeds. */
  async waitFor(script: string): Promise<void> {
    await until(() => this.succeeds(script), { what: script, timeoutMs: 120_000, everyMs: 300 });
  }

  async writeFile(path: string, content: string): Promise<void> {
    await docker('exec', this.#name, 'sh', '-c', 'printf %s "$2" >"$1"', 'sh', path, content);
  }

  async powerOff(): Promise<void> {
    await docker('stop', this.#name);
  }

  async cutPower(): Promise<void> {
    await docker('kill', this.#name);
  }

  async powerOn(): Promise<void> {
    await docker('start', this.#name);
    await this.waitFor('systemctl is-active multi-user.target');
  }

  async remove(): Promise<void> {
    await docker('rm', '--force', this.#name);
  }
}
