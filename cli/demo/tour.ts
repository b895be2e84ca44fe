// Gives the visitor of the dashboard demo something to do: machines to approve, a failed change with its undo, and a
// change to finish.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Client } from '../../client/index.ts';
import { count } from '../../shared/text.ts';
import type { Stack } from './launch/stack.ts';
import { mintToken } from './launch/trust.ts';
import { until } from './launch/until.ts';
import { injectFault, reliableNodes } from './mixed-fleet.ts';
import { brokenEdit, editedFiles, editWebProfile, profilesDirectory, validEdit } from './profiles.ts';

const newMachines = 3;
/** With the delay below, the rollout of a large fleet takes about a minute. */
const batches = 20;
const updateDelay = '2s';
/** An unhealthy node could stop a rollout. */
const filter = { match: 'node-*-healthy.*' } as const;

/** Starts machines whose token requires approval: `new-00001.swarm.local` and so on. The stack needs node keys. */
export async function startNewMachines(stack: Stack): Promise<void> {
  if (stack.trust === undefined) throw new Error('approvals need a stack with node keys');
  const tokenFile = join(stack.directory, 'approval.jwt');
  await writeFile(tokenFile, await mintToken(stack.trust, { requiresApproval: true }), { mode: 0o600 });
  await stack.addSwarm('new-machines', [
    ...['--nodes', String(newMachines), '--identity', 'new.swarm.local'],
    ...['--listen', '127.0.0.1:0', '--addresses', 'ports'],
    ...['--discovery', `127.0.0.1:${stack.ports.nodes}`, '--jwt-file', tokenFile],
    ...['--dir', stack.nodesDirectory],
  ]);
}

/**
 * Starts the new machines. When the fleet is confirmed, applies a change that fails, and then one that succeeds.
 *
 * @throws SlipwayError; Error if the first change is not undone; AbortError if the signal is aborted
 */
export async function runTour(stack: Stack, client: Client, signal: AbortSignal): Promise<void> {
  await startNewMachines(stack);
  print(`try this: approve the ${newMachines} machines named new-*, which wait for an operator`);
  print('two changes start when the healthy nodes are confirmed');
  // The visitor may have shut down or retired some.
  const settled = { states: ['CONFIRMED', 'SHUT_DOWN'], match: 'node-*' } as const;
  await until(async () => (await client.totals(settled)).total >= reliableNodes(stack.options.nodes), {
    what: 'a confirmed fleet',
    timeoutMs: Number.POSITIVE_INFINITY,
    everyMs: 500,
    signal,
  });
  if ((await client.changes()).changes.length > 1) {
    print('the demo leaves out its changes, because they would replace yours');
    return;
  }
  const firstNode = (await changedNodes(client)).find(isHealthy);
  if (firstNode === undefined) throw new Error('no healthy node has the profile web');
  // A mock node does not run nginx, so a fault fails its activation. Only one node has the fault, because the undo must
  // update any late node that has received the broken edit.
  await injectFault(stack, `${firstNode}/activate:fail:update`, signal);
  try {
    await applyBrokenEdit(client);
  } finally {
    await injectFault(stack, `configure:delay:${updateDelay}`, signal);
  }
  await applyValidEdit(stack, client);
}

/** Returns the nodes that an edit of the profile `web` would update. */
async function changedNodes(client: Client): Promise<string[]> {
  const changed: string[] = [];
  for await (const { plan } of client.reviewApply(editedFiles(validEdit)))
    for (const { identity, selected } of plan?.nodes ?? []) if (selected) changed.push(identity);
  return changed;
}

function isHealthy(identity: string): boolean {
  return identity.includes('-healthy.');
}

async function applyBrokenEdit(client: Client): Promise<void> {
  const { title } = brokenEdit;
  const { id } = await client.apply(editedFiles(brokenEdit), { title, filter, undoOnFailure: true });
  const { result, undoneBy, undoDeclined } = await client.waitForChange(id);
  if (undoneBy === '')
    throw new Error(`the change "${title}" was not undone: ${undoDeclined || `its result is ${result}`}`);
  const polling = { what: 'the undo', timeoutMs: Number.POSITIVE_INFINITY, everyMs: 500 };
  await until(() => hasUpdatedNodes(client, undoneBy), polling);
  const undo = await client.change(undoneBy);
  if (undo.result === 'FAILED') throw new Error(`the undo of the change "${title}" has failed`);
  print(`the change "${title}" failed on its first node, and the site undid it`);
}

/** Ignores the machines that the change awaits, because an unhealthy one can take minutes. */
async function hasUpdatedNodes(client: Client, id: string): Promise<boolean> {
  const { active, rollout, machines } = await client.change(id);
  if (!active) return true;
  if (rollout === '') return machines !== undefined;
  return (await client.rollout(rollout)).rollout?.endedAt !== undefined;
}

/** Updates half of the nodes, and leaves the others to the visitor. */
async function applyValidEdit(stack: Stack, client: Client): Promise<void> {
  const { title } = validEdit;
  const changed = await changedNodes(client);
  const healthy = changed.filter(isHealthy);
  const first = healthy.slice(0, Math.ceil(changed.length / 2));
  const skipped = healthy.slice(first.length);
  const batchSize = Math.ceil(first.length / batches);
  await editWebProfile(profilesDirectory(stack.directory), validEdit);
  const { id } = await client.apply(editedFiles(validEdit), { title, filter, skipped, batchSize });
  print(
    `edited the profile web, and started a rollout to ${first.length} of its ${count(changed.length, 'node')}`,
  );
  print('try this: follow or stop the rollout, then open the plan and roll out the rest');
  const { result } = await client.waitForChange(id);
  print(`the change "${title}" has ended: ${result.toLowerCase()}`);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
