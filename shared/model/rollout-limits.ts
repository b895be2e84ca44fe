// The sizes of a rollout's requests, which the provisioner and its clients share.

/** The largest rollout that release 0.4.0 can run. */
export const olderMaxRolloutNodes = 200_000;

export const maxRolloutRequestBytes: number = 16 << 20;

/** The nodes in each UploadRollout request but the last. It is a multiple of the size of a stored page. */
export const nodesPerPart = 10_000;

/** Returns why provisioners of these versions cannot run a rollout of this size, or undefined if they can. */
export function rolloutSizeProblem(nodes: number, versions: readonly string[]): string | undefined {
  if (nodes <= olderMaxRolloutNodes) return undefined;
  const older = versions.find((version) => /^0\.[0-4]\./.test(version));
  if (older === undefined) return undefined;
  return `a rollout can have at most ${olderMaxRolloutNodes} nodes while a provisioner runs version ${older}; upgrade it, or select fewer nodes`;
}

export const maxBatchSize = 1_000;

export type BatchSize = { readonly nodes: number } | { readonly percent: number };

/** Rounds a percentage down, but to at least one node. */
export function nodesAtOnce(size: BatchSize, selected: number): number {
  if ('nodes' in size) return size.nodes;
  return Math.min(Math.max(Math.floor((selected * size.percent) / 100), 1), maxBatchSize);
}
