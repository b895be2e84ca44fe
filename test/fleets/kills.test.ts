import { expect, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { untilCommitted, untilConfigured } from '../support/e2e/confirmed.ts';
import { credentialProblems } from '../support/e2e/credentials-on-disk.ts';
import { linesOf } from '../support/e2e/json-log.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { profileProblems } from '../support/e2e/profile-on-disk.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import type { NodeOnDisk } from '../support/node-state/read-node-state.ts';
import { size } from './sizes.ts';

/** About ten times the duration on two idle cores. */
const timeoutMs = 360_000;

test('survives two kills of each service, reconfiguring only nodes that were between Configure and Restart', {
  timeout: timeoutMs + 60_000,
}, async () => {
  const nodes = size('FLEET_NODES', 2_000);
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '5s', report_interval: '5s', max_reports_per_second: 2_000 },
    provisioner: { interval: '5s' },
  });
  await stack.startAll();
  for (const half of [1, 2]) {
    await untilCommitted(stack, (nodes * (2 * half - 1)) / 5);
    await stack.end('discovery', 'SIGKILL');
    await stack.start('discovery');

    await untilCommitted(stack, (nodes * 2 * half) / 5);
    await stack.end('provisioner', 'SIGKILL');
    await stack.start('provisioner');
  }

  await untilConfigured(stack, nodes, timeoutMs);
  const states = await nodesOnDisk(stack);
  expect(states.size).toBe(nodes);
  expect(stateProblems(states)).toEqual([]);
  expect(profileProblems(stack)).toEqual([]);
  expect(credentialProblems(stack)).toEqual([]);
  const finished = finishedRuns(stack);
  // The disks are read at the end, because a Configure can commit long after its sender was killed.
  const interrupted = ({ runs }: NodeOnDisk) =>
    runs.filter(({ runId, stage }) => stage === 'CONFIGURED' && !finished.has(runId)).length;
  expect([...states.values()].filter((node) => node.configurations > 1 + interrupted(node))).toEqual([]);
  const affected = [...states.values()].filter((node) => interrupted(node) > 0).length;
  process.stdout.write(`${affected} of ${nodes} nodes were between Configure and Restart at a kill\n`);
});

/** Returns the IDs of the runs that no kill of the provisioner interrupted. */
function finishedRuns(stack: Stack): ReadonlySet<unknown> {
  const lines = linesOf(stack.logFile('provisioner')).filter(({ event }) => event === 'run_finished');
  expect(lines.map(({ outcome }) => outcome)).toContain('PROVISIONED');
  return new Set(lines.map(({ run_id }) => run_id));
}
