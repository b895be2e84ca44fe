import { expect, test } from 'vitest';
import type { Stack } from '../../cli/launch/stack.js';
import { until } from '../../cli/launch/until.js';
import { untilCommitted, untilConfigured } from '../support/e2e/confirmed.js';
import { credentialProblems } from '../support/e2e/credentials-on-disk.js';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.js';
import { profileProblems } from '../support/e2e/profile-on-disk.js';
import { prepareStack } from '../support/e2e/workspace.js';
import { size } from './sizes.js';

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
  /** The commits allowed per node: one, plus one for each kill between its Configure and Restart. */
  const allowed = new Map<string, number>();
  for (const half of [1, 2]) {
    await untilCommitted(stack, (nodes * (2 * half - 1)) / 5);
    await stack.end('discovery', 'SIGKILL');
    await stack.start('discovery');

    await untilCommitted(stack, (nodes * 2 * half) / 5);
    await stack.end('provisioner', 'SIGKILL');
    for (const name of await betweenConfigureAndRestart(stack)) {
      allowed.set(name, (allowed.get(name) ?? 1) + 1);
    }
    await stack.start('provisioner');
  }

  await untilConfigured(stack, nodes, timeoutMs);
  const states = await nodesOnDisk(stack);
  expect(states.size).toBe(nodes);
  expect(stateProblems(states)).toEqual([]);
  expect(profileProblems(stack)).toEqual([]);
  expect(credentialProblems(stack)).toEqual([]);
  const tooOften = [...states].filter(([name, node]) => node.configurations > (allowed.get(name) ?? 1));
  expect(tooOften.map(([name]) => name)).toEqual([]);
  process.stdout.write(`${allowed.size} of ${nodes} nodes were between Configure and Restart at a kill\n`);
});

/**
 * Returns the nodes that committed a configuration but received no Restart before the provisioner died. A
 * call in flight may still commit, so the disks are read until two readings agree.
 */
async function betweenConfigureAndRestart(stack: Stack): Promise<readonly string[]> {
  let before = '';
  return until(
    async () => {
      const states = await nodesOnDisk(stack);
      const names = [...states].filter(([, { stage }]) => stage === 'CONFIGURED').map(([name]) => name);
      const committed = [...states.values()].reduce((sum, { configurations }) => sum + configurations, 0);
      const reading = JSON.stringify([committed, names]);
      if (reading === before) return names;
      before = reading;
      return undefined;
    },
    { what: 'the node disks stop changing', timeoutMs: 30_000, everyMs: 300 },
  );
}
