// Names a rollout as the caller of a request.

/** Returns the caller's name under which a rollout withdraws its own updates. */
export function rolloutCaller(id: string): string {
  return `rollout ${id}`;
}
