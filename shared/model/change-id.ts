// The parts of changes that the provisioner and its clients share.

/** Returns the beginning that commands show and accept. */
export function shortChange(id: string): string {
  return id.slice(0, 8);
}
