// Runs an agent from a package's launcher, restarts it as its systemd unit would, and serves its releases.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { bundleAgent } from '../../../packaging/agent/bundle.ts';

/** Returns a prologue that runs only in the daemon, and not in its trial. */
export function afterTrial(code: string): string {
  return `if (!process.env.SLIPWAY_AGENT_TRIAL && !process.argv.includes('status')) { ${code} }`;
}

/** A prologue with which the agent's first minute takes about ten seconds. */
export const quickMinute = afterTrial(
  'const real = performance.now.bind(performance); setTimeout(() => { performance.now = () => real() + 60_000; }, 8_000);',
);

type Send = (bytes: Buffer, response: ServerResponse) => unknown;

export class PackagedAgent {
  /** The prefix of the system package. */
  readonly prefix: string;
  output = '';
  readonly #root: string;
  readonly #args: string[];
  readonly #servers: Server[] = [];
  #child: ChildProcess | undefined;

  constructor(root: string, settingsFile: string) {
    this.#root = root;
    this.#args = ['--config', settingsFile];
    this.prefix = this.at('usr');
  }

  /** Installs the package, as version 1.0.0. */
  async install(): Promise<this> {
    await bundleAgent(this.at('bundle'), '0.0.0');
    this.unpack(this.prefix, '1.0.0');
    return this;
  }

  at(path: string): string {
    return join(this.#root, path);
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

  /** Makes the installed agent withhold the feature by which the site recognises a supported one. */
  makeTooOld(): void {
    for (const file of globSync(join(this.prefix, 'lib/slipway-agent/**/*.js')))
      writeFileSync(file, readFileSync(file, 'utf8').replace(/ecKeys: ?(?:!0|true)/, 'ecKeys:false'));
  }

  /** Serves the archive of a version, and returns the profile's `agent_release`. */
  async release(version: string, prologue = quickMinute, send?: Send) {
    const prefix = this.at(`release-${version}`);
    this.unpack(prefix, version, prologue);
    const bytes = execFileSync('tar', ['-cz', '-C', prefix, 'bin', 'lib'], { maxBuffer: 2 ** 26 });
    return await this.serve(version, bytes, send);
  }

  /** Serves an archive, and returns the profile's `agent_release`. */
  async serve(version: string, bytes: Buffer, send: Send = (all, response) => response.end(all)) {
    const server = createServer((_, response) => send(bytes, response)).listen(0, '127.0.0.1');
    this.#servers.push(server);
    await once(server, 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const archive = { url, sha256: hash('sha256', bytes) };
    return { version, amd64: archive, arm64: archive };
  }

  start(env: NodeJS.ProcessEnv = {}): void {
    const child = spawn(join(this.prefix, 'bin/slipway-agent'), this.#args, {
      env: { ...process.env, SLIPWAY_EXIT_AFTER_UPGRADE: 'true', ...env },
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

  /** Stops the agent and the servers of its releases. */
  async close(): Promise<void> {
    await this.stop();
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  status() {
    return JSON.parse(
      `${execFileSync(join(this.prefix, 'bin/slipway-agent'), ['status', '--json', ...this.#args])}`,
    );
  }
}
