// Separates the updates that the site withdrew from those that failed on their node.

/** Returns true if this reason for a FAILED update or renewal lies with the site or an operator, not with the node. */
export function isWithdrawn(reason: string | undefined): boolean {
  return reason === 'CANCELLED' || reason === 'SITE_UNAVAILABLE' || reason === 'PROFILES_CHANGED';
}
