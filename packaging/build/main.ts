// Entry point of `npm run build`: compiles the modules, and bundles the programs and the dashboard into dist/.

import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type BundledPackage, bundledPackages, thirdPartyNotices } from './bundled-packages.ts';
import { bundleDashboard } from './dashboard.ts';
import { bundlePrograms } from './programs.ts';
import { sourceDigest, writeStamp } from './stamp.ts';

// Taken first, so that an edit during the build makes the result stale.
const sources = sourceDigest();

rmSync('dist', { recursive: true, force: true });
const compiler = spawnSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
if (compiler.error !== undefined) throw compiler.error;
if (compiler.status !== 0) process.exit(compiler.status ?? 1);

// `slipway user-data` reads these at run time.
const shellFiles = 'cli/commands/user-data/shell';
cpSync(shellFiles, `dist/${shellFiles}`, {
  recursive: true,
  filter: (path) => !path.endsWith('.shellcheckrc'),
});

const inputs = await Promise.all([bundlePrograms(), bundleDashboard()]);
const packages = bundledPackages(inputs.flat());
writeFileSync('dist/LICENSE.third-party', thirdPartyNotices(packages));

// A build with outdated libraries gets no stamp, so that no image reuses it.
const unlocked = notInLockFile(packages);
if (unlocked.length === 0) writeStamp(sources);
else process.stderr.write(`warning: package-lock.json does not list ${unlocked.join(', ')}. Run "npm ci".\n`);

function notInLockFile(bundled: readonly BundledPackage[]): string[] {
  const lockFile = JSON.parse(readFileSync('package-lock.json', 'utf8'));
  const locked = Object.entries<{ version: string }>(lockFile.packages).map(
    ([path, { version }]) => `${path.replace(/^.*node_modules\//, '')}@${version}`,
  );
  return bundled.map(({ name, version }) => `${name}@${version}`).filter((each) => !locked.includes(each));
}
