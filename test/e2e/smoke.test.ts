// Builds the project and provisions the demo's nodes with real processes.

import { execFile } from 'node:child_process';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { processesWith } from '../support/e2e/processes.ts';

test('npm run demo confirms all 25 nodes and leaves no process behind', async ({ signal }) => {
  const { error, output } = await new Promise<{ error: Error | null; output: string }>((resolve) => {
    execFile('npm', ['run', 'demo'], { cwd: projectRoot(), signal }, (error, stdout, stderr) =>
      resolve({ error, output: stdout + stderr }),
    );
  });
  expect(error, output).toBeNull();
  expect(output).toContain('25 of 25 nodes confirmed');
  expect(output).toContain('25 of 25 names bound to node keys');
  expect(output).toMatch(
    /the steps of node-.*IDENTIFY +\d.*ENROL +\d.*CONFIGURE +\d.*RESTART +\d.*confirmed +\d/s,
  );
  const identity = /the steps of (\S+):/.exec(output)?.[1];
  expect(output).toContain('/etc/nginx/conf.d/site.conf');
  expect(output).toContain(`certificate for CN=${identity}, expires 2`);
  expect(output).toContain('npm run demo -- --profiles examples/site');
  expect(processesWith(/\/\S*slipway-demo-\w+/.exec(output)?.[0] ?? 'slipway-demo-')).toEqual([]);
});
