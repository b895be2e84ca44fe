// Runs a site made by `slipway init`, and real agents for it, as processes on free loopback ports.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { builtFile } from '../../../cli/demo/launch/programs.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

type Env = Readonly<Record<string, string>>;

export const timeoutMs = 90_000;

/** @param wrapper a command that executes the program in its own process, such as `ip netns exec NAME` */
function commandOf(args: readonly string[], wrapper: readonly string[]): [program: string, args: string[]] {
  const [program = '', ...rest] = [...wrapper, process.execPath, builtFile('cli/main.js'), ...args];
  return [program, rest];
}

/** Runs a `slipway` command to its end. */
export function slipway(args: readonly string[], env: Env = {}, wrapper: readonly string[] = []) {
  return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    const options = { env: { ...process.env, ...env } };
    execFile(...commandOf(args, wrapper), options, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

export class Service {
  readonly #child: ChildProcess;
  readonly #startAgain: () => Service;
  /** Resolves to the exit code, or to the signal that ended the process. */
  readonly exited: Promise<number | string>;
  output = '';

  constructor(args: readonly string[], env: Env, wrapper: readonly string[] = []) {
    this.#startAgain = () => new Service(args, env, wrapper);
    this.#child = spawn(...commandOf(args, wrapper), {
      env: { ...process.env, ...env },
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (chunk) => {
        this.output += chunk;
      });
    }
    this.exited = once(this.#child, 'close').then(([code, signal]) => code ?? signal);
    onTestFinished(async ({ task }) => {
      await this.stop('SIGKILL');
      if (task.result?.state === 'fail')
        process.stderr.write(`${args.join(' ')}\n${this.output.slice(-3_000)}\n`);
    });
  }

  async logged(pattern: RegExp, times = 1): Promise<void> {
    const count = () => this.output.split('\n').filter((line) => pattern.test(line)).length;
    await until(() => count() >= times, { what: `${pattern} in the log`, timeoutMs });
  }

  get pid(): number {
    return this.#child.pid ?? Number.NaN;
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | string> {
    this.#child.kill(signal);
    return this.exited;
  }

  /** Stops the process, and returns a new one with the same command line. */
  async restart(): Promise<Service> {
    await this.stop();
    return this.#startAgain();
  }
}

export class Site {
  readonly root = temporaryDirectory();
  readonly directory = join(this.root, 'site');
  /** Discovery's address for nodes. */
  nodes = '';
  provisioner!: Service;
  discovery!: Service;
  /** The provisioner's address. */
  api = '';

  /** Takes environment variables for the provisioner and for discovery, and further flags of `init`. */
  static async start(
    settings: Env = {},
    discoverySettings: Env = {},
    initFlags: readonly string[] = [],
  ): Promise<Site> {
    const site = new Site();
    await slipway(['init', site.directory, '--host', '127.0.0.1', ...initFlags]);
    const ports = await freePorts(['nodes', 'discovery', 'api']);
    const discovery = `127.0.0.1:${ports.discovery}`;
    site.nodes = `127.0.0.1:${ports.nodes}`;
    site.api = `127.0.0.1:${ports.api}`;
    const common = { SLIPWAY_MONITOR_PORT: '0' };
    site.discovery = site.run('discovery', {
      ...common,
      SLIPWAY_LISTEN: discovery,
      SLIPWAY_LISTEN_NODES: site.nodes,
      ...discoverySettings,
    });
    await site.discovery.logged(/"started"/);
    site.provisioner = site.run('provisioner', {
      ...common,
      SLIPWAY_LISTEN: site.api,
      SLIPWAY_DISCOVERY: discovery,
      SLIPWAY_RESTART_SPLAY: '0s',
      SLIPWAY_IDENTIFY_TIMEOUT: '30s',
      SLIPWAY_RPC_TIMEOUT: '30s',
      ...settings,
    });
    await site.provisioner.logged(/watching a discovery service/);
    return site;
  }

  run(name: string, env: Env): Service {
    return new Service([name, '--config', join(this.directory, `${name}.yaml`)], env);
  }

  /** Starts an agent with the site's agent.yaml. */
  agent(env: Env = {}): Service {
    return this.run('agent', { SLIPWAY_DISCOVERY: this.nodes, SLIPWAY_LISTEN: '127.0.0.1:0', ...env });
  }

  /** Starts an agent whose directories are NAME/state and NAME/config beside the site. */
  namedAgent(name: string, env: Env = {}): Service {
    return this.agent({
      SLIPWAY_IDENTITY: name,
      SLIPWAY_STATE_DIR: this.newDirectory(`${name}/state`),
      SLIPWAY_CONFIG_DIR: this.newDirectory(`${name}/config`),
      ...env,
    });
  }

  /** Runs `slipway agent COMMAND`. */
  local(...args: string[]) {
    return slipway(['agent', ...args, '--config', join(this.directory, 'agent.yaml')]);
  }

  /** Runs a command as the operator. */
  operator(...args: string[]) {
    return slipway(args, this.operatorEnv);
  }

  get operatorEnv(): Env {
    const file = (name: string) => join(this.directory, 'certs', name);
    return {
      SLIPWAY_PROVISIONER: this.api,
      SLIPWAY_TLS_CERT: file('operator.pem'),
      SLIPWAY_TLS_KEY: file('operator-key.pem'),
      SLIPWAY_TLS_CA: file('ca.pem'),
    };
  }

  /** Replaces the helper with one that saves its input as input.json and prints this reply. */
  reply(reply: object): void {
    const helper = join(this.directory, 'helper.sh');
    const script = `#!/bin/sh\ncat > '${this.root}/input.json'\ncat <<'END'\n${JSON.stringify(reply)}\nEND\n`;
    writeFileSync(`${helper}.new`, script, { mode: 0o755 });
    renameSync(`${helper}.new`, helper);
  }

  /** Creates a directory beside the site and returns its path. */
  newDirectory(name: string): string {
    mkdirSync(join(this.root, name), { recursive: true });
    return join(this.root, name);
  }

  confirmed(times = 1): Promise<void> {
    return this.provisioner.logged(/node came up with its configuration/, times);
  }
}
