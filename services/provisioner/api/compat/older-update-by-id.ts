// Recognises `slipway update NAME` from callers of 0.6.0 or older, which do not set `named`. Remove it when the services stop
// supporting those callers.

interface OlderRequest {
  readonly operation: string;
  readonly identities: readonly string[];
  readonly fingerprints: readonly string[];
  readonly force: boolean;
  readonly followFacts: boolean | undefined;
}

/** A forced update does not count, because its request is the same if a filter has matched one node. */
export function isUpdateById({
  operation,
  identities,
  fingerprints,
  force,
  followFacts,
}: OlderRequest): boolean {
  if (operation !== 'UPDATE' || identities.length > 1 || force) return false;
  return followFacts === true || fingerprints.length === 0;
}
