// Builds an image from a clone of HEAD. The other container tests reuse the checkout's dist/.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { cloneAt } from '../support/release-folder.ts';
import { run } from '../support/user-shell.ts';
import { hasDocker } from './compose.ts';

test.skipIf(!hasDocker)('an image compiles the sources if dist/ is stale', async () => {
  const clone = testFolder();
  await cloneAt('HEAD', clone);
  mkdirSync(join(clone, 'dist/cli'), { recursive: true });
  writeFileSync(join(clone, 'dist/cli/main.js'), 'process.exit(1);');

  const image = `slipway-from-source-${process.pid}`;
  await run(clone, 'docker', 'build', '--target', 'runtime', '--tag', image, '.');
  onTestFinished(async () => void (await run('.', 'docker', 'rmi', image)));
  const output = await run(clone, 'docker', 'run', '--rm', '--network', 'none', image, 'slipway', 'demo');
  expect(output).toContain('25 of 25 nodes confirmed');
});
