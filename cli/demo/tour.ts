// Gives the visitor of the dashboard demo something to do: machines to approve, and a change to roll out.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Client } from '../../client/index.ts';
import { count } from '../../shared/text.ts';
import type { Stack } from './launch/stack.ts';
import { mintToken } from './launch/trust.ts';
import { until } from './launch/until.ts';
import { faultFile, reliableNodes } from './mixed-fleet.ts';
import { editWebProfile } from './profiles.ts';

const newMachines = 3;
/** With the delay below, the rollout of a large fleet takes about a minute. */
const batches = 20;
const updateDelay = '2s';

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
 * Starts the new machines. When the fleet is confirmed, edits a profile and rolls it out to half of its nodes.
 *
 * @throws SlipwayError, or AbortError if the signal is aborted
 */
export async function runTour(
  stack: Stack,
  nodes: number,
  client: Client,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const waitFor = (what: string, isMet: () => Promise<boolean>) =>
    until(isMet, { what, timeoutMs: Number.POSITIVE_INFINITY, everyMs: 500, signal });
  await startNewMachines(stack);
  print(`try this: approve the ${newMachines} machines named new-*, which wait for an operator`);
  print('a rollout starts when the healthy nodes are confirmed');
  // The visitor may have shut down or retired some.
  const settled = { states: ['CONFIRMED', 'SHUT_DOWN'], match: 'node-*' } as const;
  await waitFor(
    'a confirmed fleet',
    async () => (await client.totals(settled)).total >= reliableNodes(nodes),
  );

  const revisionOf = async () => (await client.status()).profiles?.revision;
  const before = await revisionOf();
  await writeFile(faultFile(stack.directory), `configure:delay:${updateDelay}\n`);
  await editWebProfile(stack.directory);
  await waitFor('reloaded profiles', async () => (await revisionOf()) !== before);
  const changed: string[] = [];
  for await (const { identity, result } of client.plan({ match: 'node-*' }))
    if (result === 'CHANGED') changed.push(identity);
  // An unhealthy node could stop the rollout.
  const first = changed.filter((name) => name.includes('-healthy.')).slice(0, Math.ceil(changed.length / 2));
  await client.startRollout('UPDATE', first, { batchSize: Math.ceil(first.length / batches) });
  print(
    `edited the profile web, and started a rollout to ${first.length} of its ${count(changed.length, 'node')}`,
  );
  print('try this: follow or stop the rollout, then open the plan and roll out the rest');
}
