// Reads the on-disk state of every node in a swarm and checks it for consistency.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { type NodeOnDisk, readNodeState } from '../node-state/read-node-state.ts';

/** @returns the state of every node that has a folder, by identity */
export async function nodesOnDisk(stack: Pick<Stack, 'nodesDirectory'>): Promise<Map<string, NodeOnDisk>> {
  const names = await readdir(stack.nodesDirectory);
  const nodes = new Map<string, NodeOnDisk>();
  for (const name of names) nodes.set(name, await readNodeState(join(stack.nodesDirectory, name)));
  return nodes;
}

/** Returns one message for each node that is not confirmed, and for each inconsistency in a node's files. */
export function stateProblems(nodes: ReadonlyMap<string, NodeOnDisk>): string[] {
  return [...nodes].flatMap(([name, node]) => [
    ...(node.confirmed ? [] : [`${name} is not confirmed: ${node.status}, ${node.stage}`]),
    ...node.problems.map((problem) => `${name}: ${problem}`),
  ]);
}

/** Returns the nodes whose files have stamps from different helper replies (see test/e2e/helpers/stamped.sh). */
export async function mixedStamps(
  stack: Pick<Stack, 'nodesDirectory'>,
  nodes: ReadonlyMap<string, NodeOnDisk>,
): Promise<string[]> {
  const mixed: string[] = [];
  for (const [name, node] of nodes) {
    const folder = join(stack.nodesDirectory, name);
    const policy = await readFile(join(folder, 'policies/stamp.policy'), 'utf8');
    const rego = await readFile(join(folder, 'opa/stamp.rego'), 'utf8');
    if (node.settings.get('stamp') !== policy || policy !== rego) mixed.push(name);
  }
  return mixed;
}
