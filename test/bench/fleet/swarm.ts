// Starts the swarm that every benchmark side uses. One process simulates all nodes with one shared certificate and
// in-memory disks, so that disk speed does not affect the results.

import { join } from 'node:path';
import { nodeKeyFlags } from '../../../cli/demo/launch/configuration.ts';
import { type Samples, scrape } from '../../../cli/demo/launch/scrape.ts';
import { launch, ServiceEndedError, type ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { FleetOptions } from '../options.ts';

export interface RunningSwarm {
  readonly pid: number;
  /** @throws ServiceEndedError if the swarm has exited */
  metrics(): Promise<Samples | undefined>;
  kill(): Promise<void>;
}

export interface SwarmOptions {
  /** Values of the mock node's --personas and --identity flags. */
  readonly personas?: string | undefined;
  readonly identity?: string;
  /** Any further flags. */
  readonly flags?: readonly string[];
}

/** Starts the nodes. They report to the stack's discovery port, on which the bare registry may listen instead. */
export async function startSwarm(
  stack: Stack,
  { nodes, withinMs, tls }: FleetOptions,
  { personas, identity, flags = [] }: SwarmOptions = {},
): Promise<RunningSwarm> {
  const { ports, trust } = stack;
  const logFile = join(stack.directory, 'mock-node.log');
  const args = [
    ...['--nodes', String(nodes)],
    ...['--listen', `0.0.0.0:${ports.swarm}`, '--addresses', 'loopback'],
    ...['--discovery', `127.0.0.1:${ports.nodes}`],
    ...['--monitor-host', '127.0.0.1', '--monitor-port', String(ports.swarmMonitor)],
    ...['--start-within', `${withinMs}ms`],
    ...(tls ? ['--share-certificate'] : ['--tls-mode', 'insecure']),
    ...(trust ? ['--jwt-file', trust.provisioningToken] : []),
    ...(personas === undefined ? [] : ['--personas', personas]),
    ...(identity === undefined ? [] : ['--identity', identity]),
    ...nodeKeyFlags(stack.options),
    ...flags,
  ];
  const swarm: ServiceProcess = await launch({ service: 'mock-node', args, logFile });
  return {
    pid: swarm.pid,
    metrics: () => {
      if (swarm.exit !== undefined) throw new ServiceEndedError(swarm);
      return scrape(ports.swarmMonitor);
    },
    kill: async () => void (await swarm.end('SIGKILL')),
  };
}
