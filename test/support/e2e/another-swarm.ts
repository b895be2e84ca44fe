// Starts additional swarm processes for a stack, for example with a different token or CA.

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { nodeKeyFlags } from '../../../cli/demo/launch/configuration.ts';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { launch } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';

export interface AnotherSwarm {
  /** The swarm's name, used in the first label of its nodes' identities. */
  readonly name: string;
  readonly nodes: number;
  /** The port on which the nodes listen. Defaults to a free port. */
  readonly port?: number;
  readonly flags: readonly string[];
}

export interface RunningSwarm {
  readonly nodesDirectory: string;
  readonly logFile: string;
}

/** Starts a swarm that reports to the stack's discovery. It is killed after the test. */
export async function startAnotherSwarm(stack: Stack, swarm: AnotherSwarm): Promise<RunningSwarm> {
  const { name, nodes, flags } = swarm;
  const nodesDirectory = join(stack.directory, `nodes-${name}`);
  const port = swarm.port ?? (await freePorts(['listen'])).listen;
  const process = await launch({
    service: 'mock-node',
    args: [
      ...['--nodes', String(nodes), '--identity', `${name}.swarm.local`],
      ...['--listen', `0.0.0.0:${port}`, '--addresses', 'loopback'],
      ...['--discovery', `127.0.0.1:${stack.ports.nodes}`, '--dir', nodesDirectory],
      ...nodeKeyFlags(stack.options),
      ...flags,
    ],
    logFile: join(stack.directory, `mock-node-${name}.log`),
  });
  onTestFinished(async () => {
    await process.end('SIGKILL');
  });
  return { nodesDirectory, logFile: process.logFile };
}
