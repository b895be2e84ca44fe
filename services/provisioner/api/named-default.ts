// Decides whether a StartRollout request that does not set `named` counts as naming its node. See rollouts.proto.

interface StartRequest {
  readonly operation: string;
  readonly identities: readonly string[];
  readonly fingerprints: readonly string[];
  readonly force: boolean;
  readonly followFacts: boolean | undefined;
}

/** A forced update does not count, because its request is the same if a filter has matched one node. */
export function isNamedByDefault({
  operation,
  identities,
  fingerprints,
  force,
  followFacts,
}: StartRequest): boolean {
  if (operation !== 'UPDATE' || identities.length > 1 || force) return false;
  return followFacts === true || fingerprints.length === 0;
}
