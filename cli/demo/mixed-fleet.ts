// Defines the simulated fleet of the dashboard demo, in which some nodes are unhealthy.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { countsOf } from '../../services/mock-node/offline/personas.ts';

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

/** Returns the path of the file from which the running swarm reloads its faults. */
export function faultFile(directory: string): string {
  return join(directory, 'faults.txt');
}

/** Returns how many nodes of the fleet are certain to be confirmed. */
export function reliableNodes(nodes: number): number {
  const { healthy, slow } = countsOf(nodes, personas);
  return healthy + slow;
}
