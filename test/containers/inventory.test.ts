// Runs the integration test of examples/inventory from a copy of that directory, as a team would.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { startProcess } from '../support/e2e/site-processes.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { describeWithCompose } from './compose.ts';

describeWithCompose('examples/inventory', 'every', (command) => {
  test('passes its own test', async () => {
    const cwd = join(temporaryDirectory(), 'inventory');
    cpSync(join(projectRoot(), 'examples/inventory'), cwd, { recursive: true });
    const env = { COMPOSE: command.join(' '), SLIPWAY_SOURCE: projectRoot() };
    const run = startProcess(process.execPath, ['--test', '--test-reporter=tap'], { cwd, env });
    expect(await run.exitCode, run.output()).toBe(0);
    expect(run.output()).toContain('# pass 4');
  });
});
