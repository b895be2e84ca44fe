// Determines the order of two commits from the history of a clone.

import type { Git } from './run.ts';

/**
 * The order of a clone's commit relative to another one. UNKNOWN means that a complete clone lacks the other commit, and
 * SHALLOW that the clone has too little history to determine the order.
 */
export type Ancestry = 'SAME' | 'NEWER' | 'OLDER' | 'DIVERGED' | 'UNKNOWN' | 'SHALLOW';

/**
 * @param own the full hash of a commit in the clone
 * @param other a hash, which may be abbreviated
 * @throws GitError
 */
export function ancestryOf(git: Git, own: string, other: string): Ancestry {
  if (own.startsWith(other)) return 'SAME';
  const known = /^[0-9a-f]+$/.test(other) ? git.findCommit(other) : undefined;
  if (known !== undefined && isAncestor(git, known, own)) return 'NEWER';
  if (known !== undefined && isAncestor(git, own, known)) return 'OLDER';
  if (git.query('rev-parse', '--is-shallow-repository') === 'true') return 'SHALLOW';
  return known === undefined ? 'UNKNOWN' : 'DIVERGED';
}

function isAncestor(git: Git, ancestor: string, descendant: string): boolean {
  return git.query('merge-base', '--is-ancestor', ancestor, descendant) !== undefined;
}
