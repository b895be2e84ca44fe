// A group of nodes simulated by one process. They arrive new, reboot once (some with a wiped disk) and leave for good.

import { mkdirSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { nodesDirectory, swarmFlags } from '../../../../cli/demo/launch/configuration.ts';
import {
  launch,
  ServiceEndedError,
  type ServiceProcess,
} from '../../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import { connect } from '../../../../client/index.ts';
import { operatorEnvironment } from '../../../support/e2e/fleet-command.ts';
import { agentFlags } from '../../../support/e2e/init-stack.ts';
import { oneInWiped } from '../plan.ts';
import type { NodeGroup } from './arrivals.ts';

const personas = 'healthy=91,slow=3,dead=1,flapping=2,looping=1,cloned=1,lying=1';

export interface RackOptions {
  readonly stack: Stack;
  /** Starts at 1. */
  readonly number: number;
  readonly nodes: number;
  /** Time window in which the nodes start, also after a reboot. */
  readonly spanMs: number;
  /** This rack's own directory, on tmpfs if available. */
  readonly directory: string;
}

export class Rack implements NodeGroup {
  readonly #options: RackOptions;
  /** SIGKILL simulates a power loss. With SIGTERM, the nodes report their shutdown. */
  readonly #stopSignal: NodeJS.Signals;
  #process: ServiceProcess | undefined;

  constructor(options: RackOptions) {
    this.#options = options;
    this.#stopSignal = options.number % 2 === 0 ? 'SIGKILL' : 'SIGTERM';
  }

  async arrive(): Promise<void> {
    mkdirSync(this.#options.directory, { recursive: true });
    await this.#start();
  }

  async reboot(): Promise<void> {
    await this.#end();
    await this.#wipeSome();
    await this.#start();
  }

  async leave(): Promise<void> {
    try {
      await this.#end();
      await this.#forgetNames();
    } finally {
      await rm(this.#options.directory, { recursive: true, force: true, maxRetries: 10 });
    }
  }

  async #start(): Promise<void> {
    const { stack, number, nodes, spanMs, directory } = this.#options;
    const swarm = [
      ...agentFlags(),
      ...['--identity', `rack-${number}.soak.local`, '--personas', personas],
      ...['--start-within', `${spanMs}ms`, '--share-certificate', '--loglevel', 'error'],
    ];
    // Racks are not scraped, so disable the monitoring port.
    const ports = { ...stack.ports, swarmMonitor: 0 };
    const options = { directory, nodes, helper: '', tls: 'required', nodeKeys: true, swarm } as const;
    const args = swarmFlags({ options, ports, trust: stack.trust });
    const logFile = join(directory, 'mock-node.log');
    this.#process = await launch({ service: 'mock-node', args, logFile });
  }

  /** @throws ServiceEndedError if the process has already exited */
  async #end(): Promise<void> {
    const running = this.#process;
    this.#process = undefined;
    if (running?.exit !== undefined) throw new ServiceEndedError(running);
    await running?.end(this.#stopSignal);
  }

  /** Bindings are never pruned, so a site with this much churn must forget the machines that are gone. */
  async #forgetNames(): Promise<void> {
    const { stack, number } = this.#options;
    const client = connect({ env: operatorEnvironment(stack) });
    try {
      for await (const { identity } of client.nodes({ match: `rack-${number}-*` }))
        await client.forget(identity);
    } finally {
      client.close();
    }
  }

  async #wipeSome(): Promise<void> {
    const nodes = nodesDirectory(this.#options.directory);
    const names = (await readdir(nodes)).sort();
    const wiped = names.filter((_, index) => index % oneInWiped === 0);
    await Promise.all(wiped.map((name) => rm(join(nodes, name), { recursive: true, force: true })));
  }
}
