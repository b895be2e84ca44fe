// Defines the simulated fleet of the dashboard demo, in which some nodes are unhealthy.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { countsOf } from '../../services/mock-node/offline/personas.ts';
import type { Stack } from './launch/stack.ts';
import { until } from './launch/until.ts';

const personas = { healthy: 80, slow: 13, flapping: 2, dead: 3, lying: 1.5, cloned: 0.5 };

/** Creates an empty fault file, and returns the swarm's flags. The boots are spread over up to a minute. */
export async function prepareMixedFleet(directory: string, nodes: number): Promise<string[]> {
  await writeFile(faultFile(directory), '');
  const weights = Object.entries(personas).map(([name, weight]) => `${name}=${weight}`);
  return [
    ...['--personas', weights.join(',')],
    ...['--start-within', `${Math.min(60, Math.ceil(nodes / 5))}s`],
    ...['--fault-file', faultFile(directory)],
  ];
}

/** Replaces the fault of the running swarm, and waits until the swarm has loaded it. It must differ from the current one. */
export async function injectFault(stack: Stack, fault: string, signal: AbortSignal): Promise<void> {
  const reloads = async (): Promise<number> => {
    const log = await readFile(stack.logFile('mock-node'), 'utf8');
    return log.match(/"event":"faults_changed"/g)?.length ?? 0;
  };
  const before = await reloads();
  await writeFile(faultFile(stack.directory), `${fault}\n`);
  const what = `the mock nodes to load the fault ${fault}`;
  await until(async () => (await reloads()) > before, { what, timeoutMs: 60_000, everyMs: 200, signal });
}

function faultFile(directory: string): string {
  return join(directory, 'faults.txt');
}

/** Returns how many nodes of the fleet are certain to be confirmed. */
export function reliableNodes(nodes: number): number {
  const { healthy, slow } = countsOf(nodes, personas);
  return healthy + slow;
}
