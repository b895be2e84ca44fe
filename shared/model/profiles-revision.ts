// Splits the revision of the profiles, which is a digest of their files, and a hyphen and a digest of any secrets.

/** Returns the part of a revision that does not depend on secrets. */
export function withoutSecrets(revision: string): string {
  return revision.split('-', 1)[0] ?? '';
}

/** Returns a revision as all text for people spells it. Every command that takes a revision accepts this prefix. */
export function shortRevision(revision: string): string {
  return withoutSecrets(revision).slice(0, 8);
}
