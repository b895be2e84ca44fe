// Copies ACLs, extended attributes and SELinux labels between open files. Node.js has no API for them, so GNU cp
// does the work.

import { type SpawnSyncReturns, spawnSync } from 'node:child_process';

export interface MetadataCopy {
  /** True if the copy is known to have the original's ACL, or no ACL if the original has none. */
  readonly hasSameAcl: boolean;
  /** Why something was not copied. Undefined if nothing is known to be missing. */
  readonly problem: string | undefined;
}

const timeoutMs = 10_000;

/** Copies the mode, ACL, extended attributes, label and times from one file descriptor to another. */
export function copyMetadata(from: number, to: number): MetadataCopy {
  const copy = run(
    'cp',
    ['--attributes-only', '--preserve=all', '--no-preserve=ownership,links'],
    [from, to],
  );
  const complaint = copy.error?.message ?? (copy.stderr.trim().split('\n')[0] || undefined);
  if (copy.status !== 0) return { hasSameAcl: false, problem: complaint ?? 'cp failed' };
  // cp can succeed without making the ACLs equal, for example if the copy has inherited one.
  const marks = haveAcls(from, to);
  const hasSameAcl = marks.length === 2 && marks[0] === marks[1];
  return { hasSameAcl, problem: hasSameAcl ? complaint : 'cp did not reproduce the ACL' };
}

/** Returns whether each open file has an ACL, or an empty list if that is unknown. */
export function haveAcls(...descriptors: number[]): boolean[] {
  const modes = (run('ls', ['-dnL'], descriptors).stdout ?? '').match(/^-\S+/gm) ?? [];
  return modes.map((mode) => mode.endsWith('+'));
}

/** Paths could be redirected by another user, so the program gets the descriptors. */
function run(program: string, args: string[], descriptors: number[]): SpawnSyncReturns<string> {
  const paths = descriptors.map((_, index) => `/proc/self/fd/${3 + index}`);
  return spawnSync(program, [...args, ...paths], {
    stdio: ['ignore', 'pipe', 'pipe', ...descriptors],
    encoding: 'utf8',
    timeout: timeoutMs,
  });
}

/**
 * Limits the group's permissions to those of other users. On a file with an ACL, the group bits of the mode are the
 * ACL's mask, so they do not show what the group may do.
 */
export function withoutGroupAccess(mode: number): number {
  return mode & (~0o070 | ((mode & 0o007) << 3));
}
