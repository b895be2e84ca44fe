// @module-tag extended

import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { untilConfirmed } from '../support/e2e/confirmed.js';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.js';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.js';

/** Helpers written for Choria Provisioner, and the program that each requires. */
const siteHelpers = [
  { language: 'sh', file: 'site.sh', needs: 'jq' },
  { language: 'python', file: 'site.py', needs: 'python3' },
  { language: 'ruby', file: 'site.rb', needs: 'ruby' },
  { language: 'perl', file: 'site.pl', needs: 'perl' },
] as const;

for (const { language, file, needs } of siteHelpers) {
  const missing = spawnSync(needs, ['--version']).status !== 0;
  test.skipIf(missing)(`an unmodified Choria helper in ${language} configures nodes`, async () => {
    const nodes = 5;
    const stack = await prepareKeylessStack({ nodes, helper: testHelper(file) });
    await stack.startAll();
    await untilConfirmed(stack, nodes, 60_000);
    const states = await nodesOnDisk(stack);
    expect(stateProblems(states)).toEqual([]);
    for (const [identity, { settings }] of states) {
      expect(settings.get('identity')).toBe(identity);
      expect(settings.get('written_by')).toBe(language);
      expect(settings.get('collectives')).toMatch(/^mcollective,[a-z]+$/);
    }
  });
}
