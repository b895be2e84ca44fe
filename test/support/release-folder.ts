// Builds releases from the repository's history, for the tests that install them.

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { projectRoot } from '../../cli/files/project-root.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { pinnedNodeEnv } from './pinned-node.ts';
import { run } from './user-shell.ts';

/** An untracked file in the clone that `releaseFolder` builds. `npm pack` alone would include it. */
export const untrackedPage = 'docs/private-notes.md';

/** Clones the repository at a commit, into an empty or missing directory. */
export async function cloneAt(commit: string, directory: string): Promise<void> {
  await run(projectRoot(), 'git', 'clone', '--quiet', '--no-checkout', '.', directory);
  await run(directory, 'git', 'checkout', '--quiet', commit);
}

/** Returns the output of `npm run release` in a new clone of HEAD. Test files share it, so they must not change it. */
export async function releaseFolder(): Promise<string> {
  const commit = (await run(projectRoot(), 'git', 'rev-parse', 'HEAD')).trim();
  const cache = join(projectRoot(), 'node_modules/.cache/slipway-release');
  const folder = join(cache, commit);
  // The build moves this file into place last.
  if (existsSync(join(folder, 'SHA256SUMS'))) return folder;

  rmSync(cache, { recursive: true, force: true });
  const clone = mkdtempSync(join(tmpdir(), 'slipway-clone-'));
  try {
    await cloneAt(commit, clone);
    writeFileSync(join(clone, untrackedPage), 'secret');
    const variables = Object.entries(await pinnedNodeEnv()).map((entry) => entry.join('='));
    // xz would take minutes.
    const flags = ['--compression', 'gzip', '--out', folder];
    await run(clone, 'env', ...variables, 'npm', 'run', 'release', '--', ...flags);
  } finally {
    rmSync(clone, { recursive: true, force: true });
  }
  return folder;
}

/** Returns the path of an npm package in {@link releaseFolder}. */
export async function releaseTarball(name: 'slipway' | 'slipway-client' = 'slipway'): Promise<string> {
  return join(await releaseFolder(), `${name}-${productVersion()}.tgz`);
}

/** Extracts the npm package's dist/ into a checkout. */
export async function unpackReleaseBuild(checkout: string): Promise<void> {
  await run(checkout, 'tar', '-xzf', await releaseTarball(), '--strip-components=1', 'package/dist');
}
