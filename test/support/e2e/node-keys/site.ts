// Runs a site from `slipway init` as real processes that several tests can share. Its helper is controlled per name.

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../../cli/demo/launch/ports.ts';
import { type Client, connect, type EventOf, type EventType } from '../../../../client/index.ts';
import { type SlipwayResult, slipway } from '../../fakes/fake-terminal.ts';
import { temporaryDirectory } from '../../temporary-directory.ts';
import { type CreateApp, eventually, Program } from './program.ts';

export type Settings = Readonly<Record<string, unknown>>;

/** Saves its input, waits while NAME.hold exists, and prints NAME.reply or a default. */
const helperScript = `#!/bin/sh
read -r input
name=\${input#*'"identity":"'}
file=$(dirname "$0")/helper/\${name%%'"'*}
printf '%s\\n' "$input" >>"$file.calls"
while [ -e "$file.hold" ]; do sleep 0.1; done
cat "$file.reply" 2>/dev/null || echo '{"files": [{"path": "hello.txt", "content": "hello"}]}'
`;

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export class KeySite {
  readonly directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'slipway-keys-')));
  ports!: Record<'nodes' | 'watch' | 'api' | 'monitor', number>;
  client!: Client;
  discovery!: Program;
  provisioner!: Program;
  readonly #programs: Program[] = [];
  /** The variables that connect a command as the operator. */
  env: Record<string, string> = {};
  /** Further variables for the processes that the site starts. */
  processEnv: NodeJS.ProcessEnv = {};

  /** Creates the site's files, and starts nothing. */
  static async prepare(provisioner: Settings, initFlags: readonly string[] = []): Promise<KeySite> {
    const site = new KeySite();
    await succeeds(slipway(['init', site.directory, '--host', '127.0.0.1', '--no-context', ...initFlags]));
    fs.mkdirSync(site.path('helper'));
    fs.writeFileSync(site.path('helper.sh'), helperScript);
    const ports = await freePorts(['nodes', 'watch', 'api', 'monitor']);
    site.ports = ports;
    site.configure('discovery', {
      ...{ listen_nodes: `127.0.0.1:${ports.nodes}`, listen: `127.0.0.1:${ports.watch}`, monitor_port: 0 },
      ...{ interval: '1s', report_interval: '1s', check_in_interval: '4s' },
    });
    site.configure('provisioner', {
      ...{
        listen: `127.0.0.1:${ports.api}`,
        discovery: `127.0.0.1:${ports.watch}`,
        monitor_port: ports.monitor,
      },
      ...{ interval: '1s', restart_splay: '0s', identify_timeout: '30s', rpc_timeout: '30s' },
      ...{ helper_timeout: '3m', helper_concurrency: 16, ...provisioner },
    });
    site.connectTo(ports.api);
    return site;
  }

  /** Points the client and the commands at a provisioner. */
  connectTo(port: number): void {
    this.env = {
      SLIPWAY_PROVISIONER: `127.0.0.1:${port}`,
      SLIPWAY_TLS_CERT: this.path('certs/operator.pem'),
      SLIPWAY_TLS_KEY: this.path('certs/operator-key.pem'),
      SLIPWAY_TLS_CA: this.path('certs/ca.pem'),
    };
    this.client?.close();
    this.client = connect({ env: this.env });
  }

  path(...parts: readonly string[]): string {
    return join(this.directory, ...parts);
  }

  /** Changes settings in NAME.yaml, or copies that file to `to`.yaml with the changes. */
  configure(name: string, settings: Settings, to = name): void {
    const before = parse(fs.readFileSync(this.path(`${name}.yaml`), 'utf8'));
    fs.writeFileSync(this.path(`${to}.yaml`), stringify({ ...before, ...settings }));
  }

  /** Starts a process that logs to NAME.log, and that {@link close} kills. */
  spawn(name: string, args: readonly string[]): Program {
    const program = Program.spawn(this.path(`${name}.log`), args, this.processEnv);
    this.#programs.push(program);
    return program;
  }

  /** Like {@link spawn}, but in this process. */
  async embed(name: string, create: CreateApp): Promise<Program> {
    const program = await Program.embed(this.path(`${name}.log`), create);
    this.#programs.push(program);
    return program;
  }

  /** Starts a service with NAME.yaml. */
  service(service: string, name = service): Program {
    return this.spawn(name, [service, '--config', this.path(`${name}.yaml`)]);
  }

  async startDiscovery(): Promise<void> {
    this.discovery = this.service('discovery');
    await this.discovery.logged(/"started"/);
  }

  async startProvisioner(settings: Settings = {}): Promise<void> {
    this.configure('provisioner', settings);
    this.provisioner = this.service('provisioner');
    await this.provisioner.logged(/watching a discovery service/);
    // The previous client would wait for its reconnection backoff.
    this.connectTo(this.ports.api);
    await eventually(
      'a ready provisioner',
      async () => (await fetch(`http://127.0.0.1:${this.ports.monitor}/readyz`)).ok,
    );
  }

  async restartProvisioner(settings: Settings = {}): Promise<void> {
    await this.provisioner.end('SIGTERM');
    await this.startProvisioner(settings);
  }

  /** Restores the running site, without the disks and settings of stopped machines, which are in its directory. */
  async restore(archive: string, machines: readonly { readonly disk: string }[]): Promise<void> {
    const aside = temporaryDirectory();
    const kept = machines.flatMap(({ disk }) => [disk, `${disk}.yaml`]);
    await this.provisioner.end('SIGTERM');
    await this.discovery.end('SIGTERM');
    for (const name of kept) fs.renameSync(this.path(name), join(aside, name));
    await this.run('restore', archive, this.directory, '--force');
    for (const name of kept) {
      fs.rmSync(this.path(name), { recursive: true, force: true });
      fs.renameSync(join(aside, name), this.path(name));
    }
    await this.startDiscovery();
    await this.startProvisioner();
  }

  /** Runs a command as the operator. */
  cli(...args: readonly string[]): Promise<SlipwayResult> {
    return slipway(args, { env: this.env });
  }

  /** Runs a command that must succeed, and returns its output on one line. */
  async run(...args: readonly string[]): Promise<string> {
    return (await succeeds(this.cli(...args))).replaceAll(/\s+/g, ' ');
  }

  /** Creates NAME.jwt and returns its path. */
  async token(name: string, flags: readonly string[], now = new Date()): Promise<string> {
    const trust = ['--signing-key', this.path('site.seed'), '--ca', this.path('certs/ca.pem')];
    const secret = ['--secret-file', this.path('provisioning.secret')];
    const file = this.path(`${name}.jwt`);
    await succeeds(
      slipway(['token', 'provisioning', file, ...trust, ...secret, '--default', ...flags], { now }),
    );
    return file;
  }

  /** Returns the helper's inputs for a name. */
  helperCalls(identity: string): { readonly node_key?: string | null; readonly jwt: Settings }[] {
    const file = this.path('helper', `${identity}.calls`);
    const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
    return lines.map((line) => JSON.parse(line));
  }

  /** Makes the helper wait before it answers for a name, until the result is called. */
  holdHelper(identity: string): () => void {
    const file = this.path('helper', `${identity}.hold`);
    fs.writeFileSync(file, '');
    return () => fs.rmSync(file);
  }

  reply(identity: string, reply: object): void {
    fs.writeFileSync(this.path('helper', 'new'), JSON.stringify(reply));
    fs.renameSync(this.path('helper', 'new'), this.path('helper', `${identity}.reply`));
  }

  async events<Type extends EventType>(type: Type, identity = ''): Promise<EventOf<Type>[]> {
    const events = await collect(this.client.listEvents({ filter: { types: [type], identity } }));
    return events.filter((event) => event.type === type) as unknown as EventOf<Type>[];
  }

  /** Waits until a name has been confirmed at least so often, and its run has ended. */
  async confirmed(identity: string, times = 1): Promise<void> {
    await eventually(
      `confirmation ${times} of ${identity}`,
      async () => (await this.events('NODE_CONFIRMED', identity)).length >= times,
    );
    await eventually(
      `the end of the run of ${identity}`,
      async () => (await this.client.host(identity)).host?.state !== 'RUNNING',
    );
  }

  async changes(identity: string): Promise<string[]> {
    return (await this.events('BINDING_CHANGED', identity)).map(
      ({ bindingChanged }) => bindingChanged.change,
    );
  }

  async binding(identity: string) {
    return (await collect(this.client.identities({ match: identity })))[0];
  }

  async record(identity: string) {
    return (await collect(this.client.nodes({ match: identity })))[0];
  }

  /** Waits until a machine has been refused `times` times. `nodeKey` is undefined for a machine without one. */
  async refused(identity: string, reason: string, nodeKey: string | undefined, times = 1): Promise<void> {
    await eventually(`${reason} for ${identity} with the key ${nodeKey}`, async () =>
      (await this.client.refusals(identity)).refusals.some(
        (each) => each.reason === reason && each.nodeKey === nodeKey && each.count >= times,
      ),
    );
  }

  /** Kills every process. The logs and the state are kept if `keep` is true. */
  async close(keep: boolean): Promise<void> {
    this.client.close();
    await Promise.all(this.#programs.map((program) => program.end()));
    if (keep) process.stderr.write(`logs and state of the failed test: ${this.directory}\n`);
    else fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

async function succeeds(command: Promise<SlipwayResult>): Promise<string> {
  const { code, out, err } = await command;
  if (code !== 0) throw new Error(`exit code ${code}: ${out}${err}`);
  return out + err;
}
