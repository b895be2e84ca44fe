// Entry point of `npm run package`.

import { join } from 'node:path';
import { Command } from 'commander';
import { projectRoot } from '../../cli/launch/project.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { buildPackages } from './archives.js';
import { inspectRuntime, PackagingError } from './runtime.js';

const options = new Command('npm run package --')
  .description('Builds a .deb and a .tar.gz of the agent, and prints their paths.')
  .option('--node <FILE>', 'the Node.js binary to include; it determines the architecture', process.execPath)
  .option('--node-license <FILE>', 'its license (default: found in its installation)')
  .option('--out <DIR>', 'the output directory', join(projectRoot(), 'release'))
  .parse()
  .opts<{ node: string; nodeLicense?: string; out: string }>();

try {
  const packages = await buildPackages({
    runtime: inspectRuntime(options.node, options.nodeLicense),
    version: productVersion(),
    outputDirectory: options.out,
  });
  process.stdout.write(`${packages.join('\n')}\n`);
} catch (error) {
  const isExpected = error instanceof PackagingError || (error instanceof Error && 'syscall' in error);
  if (!isExpected) throw error;
  process.stderr.write(`Cannot build the packages: ${error.message}\n`);
  process.exitCode = 1;
}
