// Expands `~` in paths that no shell has processed.

import { homedir } from 'node:os';
import { join } from 'node:path';

/** Replaces a leading `~` or `~/` with the home directory. `~user` is not expanded. */
export function expandHome(path: string, env: { readonly HOME?: string | undefined } = process.env): string {
  return path === '~' || path.startsWith('~/') ? join(env.HOME || homedir(), path.slice(1)) : path;
}
