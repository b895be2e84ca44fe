// Runs a managed agent from a package's launcher, and restarts it as its systemd unit would.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { projectRoot } from '../../../cli/files/project-root.js';
import { bundleAgent } from '../../../packaging/agent/bundle.js';
import { Site, timeoutMs } from './site.js';

export const identity = 'web1.example.net';

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export class ManagedNode {
  readonly site: Site;
  /** The prefix of the system package. */
  readonly prefix: string;
  output = '';
  #child: ChildProcess | undefined;

  static async create(): Promise<ManagedNode> {
    const node = new ManagedNode(await Site.start({ SLIPWAY_CONFIRM_TIMEOUT: '5m' }));
    await bundleAgent(node.site.newDirectory('bundle'), '0.0.0');
    node.unpack(node.prefix, '1.0.0');
    return node;
  }

  private constructor(site: Site) {
    this.site = site;
    this.prefix = this.at('usr');
    appendFileSync(join(site.directory, 'agent.yaml'), '\nmanaged: true\n');
    onTestFinished(async ({ task }) => {
      await this.stop();
      if (task.result?.state === 'fail') process.stderr.write(`${this.output.slice(-5_000)}\n`);
    });
  }

  at(path: string): string {
    return join(this.site.root, path);
  }

  /** Writes a package's tree. A script stands in for the copy of Node.js. @param prologue runs before the agent's code */
  unpack(prefix: string, version: string, prologue = ''): void {
    const home = join(prefix, 'lib/slipway-agent');
    const main = join(home, 'services/agent/main.js');
    cpSync(this.at('bundle'), home, { recursive: true });
    cpSync(join(projectRoot(), 'packaging/agent/bin/slipway-agent'), join(prefix, 'bin/slipway-agent'));
    writeFileSync(join(home, 'node'), `#!/bin/sh\nexec '${process.execPath}' "$@"\n`, { mode: 0o755 });
    writeFileSync(join(home, 'package.json'), JSON.stringify({ name: 'slipway', version, type: 'module' }));
    writeFileSync(main, `${prologue}\n${readFileSync(main, 'utf8')}`);
  }

  /** Serves the archive of a version, and returns the profile's `agent_release`. */
  async release(version: string, prologue = '') {
    const prefix = this.at(`release-${version}`);
    this.unpack(prefix, version, prologue);
    const bytes = execFileSync('tar', ['-cz', '-C', prefix, 'bin', 'lib'], { maxBuffer: 2 ** 26 });
    const archive = { url: await serve((_, response) => response.end(bytes)), sha256: hash('sha256', bytes) };
    return { version, amd64: archive, arm64: archive };
  }

  start(env: Readonly<Record<string, string>> = {}): void {
    const child = spawn(join(this.prefix, 'bin/slipway-agent'), this.#config, {
      env: {
        ...process.env,
        SLIPWAY_IDENTITY: identity,
        SLIPWAY_DISCOVERY: this.site.nodes,
        SLIPWAY_LISTEN: '127.0.0.1:0',
        SLIPWAY_EXIT_AFTER_UPGRADE: 'true',
        ...env,
      },
    });
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (this.output += chunk));
    child.on('exit', (code) => this.#child === child && code !== 0 && code !== 2 && this.start(env));
  }

  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill()) await once(child, 'exit');
  }

  status() {
    return JSON.parse(
      `${execFileSync(join(this.prefix, 'bin/slipway-agent'), ['status', '--json', ...this.#config])}`,
    );
  }

  /** Replaces the profile, and returns the node's plan. */
  edit(settings: object) {
    const profile = {
      name: 'web',
      match: { identity },
      files: [{ path: 'role', content: 'web' }],
      ...settings,
    };
    writeFileSync(this.at('profiles'), JSON.stringify({ profiles: [profile] }));
    renameSync(this.at('profiles'), join(this.site.directory, 'profiles.yaml'));
    return this.plan();
  }

  async plan() {
    const { nodes, profilesProblem = '' } = JSON.parse((await this.site.operator('plan', '--json')).stdout);
    expect(profilesProblem).toBe('');
    return nodes[0];
  }

  /** Runs a rollout once the plan is known, and returns its exit code and output. */
  async update(): Promise<{ code: unknown; text: string }> {
    await expect
      .poll(async () => (await this.plan()).result, { timeout: timeoutMs })
      .not.toContain('UNKNOWN');
    const { code, stdout, stderr } = await this.site.operator('update', '--all', '--yes');
    return { code, text: (stdout + stderr).replaceAll(/\s+/g, ' ') };
  }

  /** Returns a service whose hooks record their runs. */
  service(name: string, label = name, hooks = ['activate']) {
    const commands = hooks.map((hook) => [hook, `echo ${label}.${hook} >>'${this.at('hooks')}'`]);
    return { paths: [this.at(name)], ...Object.fromEntries(commands) };
  }

  /** Returns the hooks that ran since the last call. */
  takeHooks(): string[] {
    const lines = existsSync(this.at('hooks'))
      ? readFileSync(this.at('hooks'), 'utf8').trim().split('\n')
      : [];
    rmSync(this.at('hooks'), { force: true });
    return lines;
  }

  get #config(): string[] {
    return ['--config', join(this.site.directory, 'agent.yaml')];
  }
}
