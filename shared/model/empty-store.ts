// Decides whether an empty store is a new site's or replaces a lost one, and defines the advice for each case.
//
// The two look alike, so a store counts as lost only once a node reports that it is enrolled. Only the advice differs:
// neither store gives a name away until a person opens it.

const restore =
  'stop the site, and run "slipway restore FILE DIR --force" with the last backup from before the loss';

/** Follows the advice to open a new store. */
export const unlessLost = `If this site has had nodes before, do not open it: ${restore}`;

export const emptyStoreAdvice = {
  NEW: `Open the store with "slipway identity open". ${unlessLost}`,
  LOST: `To keep the nodes' names, ${restore}. If there is no backup, approve each node, and run "slipway identity open"`,
} as const;

/** Returns true if the refused node has reported that it is enrolled, although the site does not know its key. */
export function isOfEnrolledNode({ reason }: { readonly reason: string }): boolean {
  return reason === 'KEY_UNKNOWN';
}
