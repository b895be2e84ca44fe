// Builds the project and provisions the demo's nodes with real processes.

import { execFile } from 'node:child_process';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.js';
import { processesWith } from '../support/e2e/processes.js';

test('npm run demo confirms all 25 nodes and leaves no process behind', async ({ signal }) => {
  const { error, output } = await new Promise<{ error: Error | null; output: string }>((resolve) => {
    execFile('npm', ['run', 'demo'], { cwd: projectRoot(), signal }, (error, stdout, stderr) =>
      resolve({ error, output: stdout + stderr }),
    );
  });
  expect(error, output).toBeNull();
  expect(output).toContain('25 of 25 nodes confirmed');
  expect(output).toContain('25 of 25 names bound to node keys');
  expect(processesWith(/\/\S*slipway-demo-\w+/.exec(output)?.[0] ?? 'slipway-demo-')).toEqual([]);
});
