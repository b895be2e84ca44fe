// A machine of a KeySite: a disk, and the real agent that runs on it.

import { existsSync } from 'node:fs';
import { freePorts } from '../../../../cli/demo/launch/ports.ts';
import { createApp } from '../../../../services/agent/app.ts';
import { loadAgentConfig } from '../../../../services/agent/config.ts';
import { send } from '../../../../services/agent/control/socket.ts';
import type { AgentStatus } from '../../../../services/agent/control/status.ts';
import { systemClock } from '../../../../shared/async/clock.ts';
import { eventually, type Program } from './program.ts';
import type { KeySite, Settings } from './site.ts';

export const routes = {
  dialled: { call_home: false, call_home_keep_open: false },
  'call-home': { call_home: true, call_home_keep_open: true },
} as const;

export type Route = keyof typeof routes;

let disks = 0;

export class Machine {
  readonly identity: string;
  /** The directory in the site that stands for the disk. */
  readonly disk: string;
  /** The fingerprint of the node key, as of the last start. */
  key = '';
  address = '';
  agent!: Program;
  readonly #site: KeySite;
  readonly #isProcess: boolean;

  private constructor(site: KeySite, identity: string, isProcess: boolean) {
    this.#site = site;
    this.#isProcess = isProcess;
    this.identity = identity;
    this.disk = `${identity}-${++disks}`;
  }

  /** Writes the agent's settings, without starting it. With `ownProcess`, the agent does not run in the test's process. */
  static async prepare(
    site: KeySite,
    identity: string,
    { ownProcess, ...settings }: Settings,
  ): Promise<Machine> {
    const machine = new Machine(site, identity, ownProcess === true);
    const { disk } = machine;
    machine.address = `127.0.0.1:${(await freePorts(['agent'])).agent}`;
    const own = { identity, listen: machine.address, config_dir: `${disk}/node`, state_dir: `${disk}/state` };
    site.configure('agent', { discovery: `127.0.0.1:${site.ports.nodes}`, ...own, ...settings }, disk);
    return machine;
  }

  /** @param aheadMs how far the clock of an agent in the test's process is ahead */
  async start(settings: Settings = {}, aheadMs = 0): Promise<this> {
    this.#site.configure(this.disk, settings);
    const file = this.#site.path(`${this.disk}.yaml`);
    const clock = { ...systemClock, now: () => Date.now() + aheadMs };
    this.agent = this.#isProcess
      ? this.#site.service('agent', this.disk)
      : await this.#site.embed(this.disk, (log) =>
          createApp(loadAgentConfig({ file, env: {} }).config, log, { env: process.env, clock }),
        );
    await this.agent.logged(/awaiting_provisioning|node_configured/);
    this.key = await eventually(`the node key of ${this.disk}`, async () => (await this.status())?.nodeKey);
    return this;
  }

  /** Kills the agent if it has its own process, and otherwise stops it. */
  async stop(): Promise<void> {
    await this.agent.end();
  }

  /** Runs `slipway agent COMMAND` on the machine. */
  async local(...args: readonly string[]): Promise<string> {
    const program = this.#site.spawn(`${this.disk}-${args[0]}`, [
      'agent',
      ...args,
      '--config',
      this.#site.path(`${this.disk}.yaml`),
    ]);
    if ((await program.exited) !== 0) throw new Error(program.output);
    return program.output;
  }

  /** Returns undefined if the agent is not running. */
  async status(): Promise<AgentStatus | undefined> {
    return (await send(this.path('state'), 'status'))?.result;
  }

  /** Waits until the agent knows that its name is bound to its key. */
  async enrolled(): Promise<void> {
    await eventually(`the enrolment of ${this.disk}`, async () => (await this.status())?.enrolled);
  }

  path(file = ''): string {
    return this.#site.path(this.disk, file);
  }

  /** True if the machine has a server token or the helper's file. */
  get hasDelivery(): boolean {
    return ['node/server.jwt', 'node/hello.txt'].some((file) => existsSync(this.path(file)));
  }
}
