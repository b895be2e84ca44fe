// Downloads the pinned files of the agent's packages, and locates their cache.

import { spawnSync } from 'node:child_process';
import { homedir } from 'node:os';
import { resolve } from 'node:path';

/** The limits of one download. */
export const maxBytes = 256 * 2 ** 20;
export const maxSeconds = 900;

/** Returns the directory that keeps the downloads between builds. It may not exist yet. */
export function cacheDirectory(env: NodeJS.ProcessEnv): string {
  return resolve(env.XDG_CACHE_HOME || resolve(homedir(), '.cache'), 'slipway');
}

/** Uses curl, because `fetch` ignores the proxy variables by default. Returns the problem, if there is one. */
export function download(url: string, output: string, env: NodeJS.ProcessEnv): string | undefined {
  const limits = [
    '--connect-timeout',
    '20',
    '--max-time',
    String(maxSeconds),
    '--max-filesize',
    String(maxBytes),
  ];
  const args = ['-fsSLg', '--retry', '3', ...limits, '--output', output, '--url', url];
  const { status, stderr, error } = spawnSync('curl', args, { env, encoding: 'utf8' });
  if (error !== undefined) return 'curl is not installed';
  return status === 0 ? undefined : (stderr.trim().split('\n').at(-1) ?? '');
}
