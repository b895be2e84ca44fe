// Builds the tar archive of another version of the agent, for a managed node's upgrade.

import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buildPackages } from '../../packaging/agent/archives.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/**
 * Returns the profile's `agent_release`.
 *
 * @param url where the node finds the directory
 * @param main replaces the agent's program
 */
export async function buildRelease(directory: string, url: string, version: string, main?: string) {
  const runtime = inspectRuntime(process.execPath);
  const [path = ''] = await buildPackages({ runtime, version, outputDirectory: directory, formats: ['tar'] });
  if (main !== undefined) {
    const cwd = temporaryDirectory();
    execFileSync('tar', ['-xzf', path], { cwd });
    writeFileSync(join(cwd, 'lib/slipway-agent/services/agent/main.js'), main);
    execFileSync('tar', ['-I', 'gzip -1', '-cf', path, ...readdirSync(cwd)], { cwd });
  }
  const archive = { url: `${url}/${basename(path)}`, sha256: hash('sha256', readFileSync(path)) };
  return { version, amd64: archive, arm64: archive };
}
