// The sizes of a rollout's requests, which the provisioner and its clients share.

export const maxRolloutRequestBytes: number = 16 << 20;

/** The nodes in each UploadRollout request but the last. It is a multiple of the size of a stored page. */
export const nodesPerPart = 10_000;

export const maxBatchSize = 1_000;

export type BatchSize = { readonly nodes: number } | { readonly percent: number };

/** Rounds a percentage down, but to at least one node. */
export function nodesAtOnce(size: BatchSize, selected: number): number {
  if ('nodes' in size) return size.nodes;
  return Math.min(Math.max(Math.floor((selected * size.percent) / 100), 1), maxBatchSize);
}
