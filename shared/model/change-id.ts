// The parts of changes that the provisioner and its clients share.

/** Returns the beginning that commands show and accept. */
export function shortChange(id: string): string {
  return id.slice(0, 8);
}

/** Returns true if a provisioner of this version has no ChangeService. */
export function lacksChanges(version: string): boolean {
  return /^0\.[0-5]\./.test(version);
}
