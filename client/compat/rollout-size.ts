// Limits the size of a rollout for provisioners of 0.4.0 or earlier. Remove it when clients stop supporting those.

/** The largest rollout that release 0.4.0 can run. */
export const olderMaxRolloutNodes = 200_000;

/** Returns why provisioners of these versions cannot run a rollout of this size, or undefined if they can. */
export function rolloutSizeProblem(nodes: number, versions: readonly string[]): string | undefined {
  if (nodes <= olderMaxRolloutNodes) return undefined;
  const older = versions.find((version) => /^0\.[0-4]\./.test(version));
  if (older === undefined) return undefined;
  return `a rollout can have at most ${olderMaxRolloutNodes} nodes while a provisioner runs version ${older}; upgrade it, or select fewer nodes`;
}
