// Entry point of `npm run package`.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { CommandError } from '../../cli/command-error.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { buildPackages, type Compression, compressions, isInstalled } from './archives.ts';
import { writeChecksums } from './checksums.ts';
import { pinnedNode, pinnedRuntimes } from './pinned-node.ts';
import { inspectRuntime, PackagingError, supportWarning } from './runtime.ts';

const options = new Command('npm run package --')
  .description(
    'Builds a .tar.gz and a .deb of the agent, and prints their paths. Also writes SHA256SUMS and, with rpmbuild, an .rpm.',
  )
  .addOption(
    new Option(
      '--pinned-node',
      `download Node.js ${pinnedNode.version}, and build for x64 and arm64`,
    ).conflicts(['node', 'nodeLicense']),
  )
  .option('--node <FILE>', 'the Node.js binary to include; it determines the architecture', process.execPath)
  .option('--node-license <FILE>', 'its license (default: found in its installation)')
  .addOption(
    new Option('--compression <NAME>', 'for the .deb and the .rpm; gzip builds faster, and xz is smaller')
      .choices(compressions)
      .default('xz'),
  )
  .option('--out <DIR>', 'the output directory', join(projectRoot(), 'release'))
  .parse()
  .opts<{ pinnedNode?: true; node: string; nodeLicense?: string; compression: Compression; out: string }>();

const notify = (line: string) => process.stderr.write(`${line}\n`);

try {
  using unpacked = mkdtempDisposableSync(join(tmpdir(), 'slipway-node-'));
  const runtimes = options.pinnedNode
    ? pinnedRuntimes(unpacked.path, process.env, notify)
    : [inspectRuntime(options.node, options.nodeLicense)];
  const hasRpmbuild = isInstalled('rpmbuild');
  for (const runtime of runtimes) {
    const [tarball, deb, rpm] = await buildPackages({
      runtime,
      version: productVersion(),
      outputDirectory: options.out,
      compression: options.compression,
      formats: hasRpmbuild ? ['tar', 'deb', 'rpm'] : ['tar', 'deb'],
    });
    // Scripts read these two lines, so they do not depend on the installed tools.
    process.stdout.write(`${tarball}\n${deb}\n`);
    if (rpm !== undefined) notify(`Also wrote ${rpm}`);
  }
  notify(`Also wrote ${await writeChecksums(options.out)}`);
  if (!hasRpmbuild) notify('Built no .rpm, because rpmbuild is not installed.');
  const warning = supportWarning(runtimes[0]?.version, new Date());
  const advice = options.pinnedNode
    ? 'Update Slipway.'
    : 'Pass --pinned-node to include a supported release.';
  if (warning !== undefined) notify(`warning: ${warning} ${advice}`);
} catch (error) {
  const isExpected =
    error instanceof PackagingError ||
    error instanceof CommandError ||
    (error instanceof Error && 'syscall' in error);
  if (!isExpected) throw error;
  notify(`Cannot build the packages: ${error.message}`);
  process.exitCode = 1;
}
