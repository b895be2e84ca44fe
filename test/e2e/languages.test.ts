import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';

const lacksPython = spawnSync('python3', ['--version']).status !== 0;

// test/integration/helper-languages.test.ts runs this helper in the other languages.
test.skipIf(lacksPython)('an unmodified Choria helper configures nodes', async () => {
  const nodes = 5;
  const stack = await prepareKeylessStack({ nodes, helper: testHelper('site.py') });
  await stack.startAll();
  await untilConfirmed(stack, nodes, 60_000);
  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  for (const [identity, { settings }] of states) {
    expect(settings.get('identity')).toBe(identity);
    expect(settings.get('written_by')).toBe('python');
    expect(settings.get('collectives')).toMatch(/^mcollective,[a-z]+$/);
  }
});
