// Describes published revisions, for the commands and the dashboard.

/** Abbreviates the hash of a git commit, and keeps a suffix such as `-dirty`. */
export function shortCommit(commit: string): string {
  return commit.replace(/^([0-9a-f]{12})[0-9a-f]+/, '$1');
}
