// Separates the updates that the site withdrew from those that failed on their node.

/** Returns true if an update or a renewal that ended as FAILED for this reason says nothing about its node. */
export function isWithdrawn(reason: string | undefined): boolean {
  return reason === 'CANCELLED' || reason === 'SITE_UNAVAILABLE' || reason === 'PROFILES_CHANGED';
}
