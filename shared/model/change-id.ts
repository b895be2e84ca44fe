// Formats the ID of a change for people.

/** Returns the beginning that commands show and accept. */
export function shortChange(id: string): string {
  return id.slice(0, 8);
}
