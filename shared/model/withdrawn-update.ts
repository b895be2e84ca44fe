// Separates the updates that the site withdrew from those that failed on their node.

/** Returns true if this reason for a FAILED update or renewal lies with the site or an operator, not with the node. */
export function isWithdrawn(reason: string | undefined): boolean {
  return ['CANCELLED', 'SITE_UNAVAILABLE', 'PROFILES_CHANGED', 'SECRET_MISSING'].includes(reason ?? '');
}
