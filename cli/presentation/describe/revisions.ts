// Describes published revisions, for the commands and the dashboard.

/** Abbreviates the hash of a git commit, and keeps a suffix such as `-dirty`. */
export function shortCommit(commit: string, length = 12): string {
  return commit.replace(/^[0-9a-f]+/, (hash) => hash.slice(0, length));
}
