// Lists the machines of a swarm with their personas and disk state.

import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { personasOf } from '../../../services/mock-node/personas/assignment.ts';
import type { Persona } from '../../../services/mock-node/personas/persona.ts';
import { parseWeights } from '../../../services/mock-node/personas/weights.ts';
import { type NodeOnDisk, readNodeState } from '../../support/node-state/read-node-state.ts';

export const weights = 'healthy=70,slow=10,dead=8,flapping=5,looping=3,cloned=2,lying=2';

export interface Machine {
  /** The machine's unique name, which is also its folder name. */
  readonly name: string;
  /** Both machines of a cloned pair have the same identity. */
  readonly identity: string;
  readonly persona: Persona;
  readonly disk: NodeOnDisk;
}

/** Returns true for personas that must end up confirmed despite any fault. */
export function mustBeConfirmed({ persona: { name } }: Pick<Machine, 'persona'>): boolean {
  return name === 'healthy' || name === 'slow' || name === 'flapping';
}

/** Returns the minimum number of machines that end up configured, counting one per cloned pair. */
export function minConfigured(nodes: number): number {
  const parts = personasOf(nodes, parseWeights(weights));
  return parts.filter((part) => mustBeConfirmed(part)).length + parts.filter(isClone).length / 2;
}

/** Returns all machines of the swarm with their current disk state. */
export async function machinesOf(stack: Stack, nodes: number): Promise<Machine[]> {
  const machines: Machine[] = [];
  for (const { machine: name, identity, persona } of personasOf(nodes, parseWeights(weights))) {
    machines.push({
      name,
      identity,
      persona,
      disk: await readNodeState(join(stack.nodesDirectory, name)),
    });
  }
  return machines;
}

export function isClone({ persona: { name } }: Pick<Machine, 'persona'>): boolean {
  return name === 'cloned';
}
