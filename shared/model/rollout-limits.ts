// The sizes of a rollout's requests, which the provisioner and its clients share.

/**
 * A StartRollout, PlanChange or ApplyChange request.
 * @limit rollouts `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. For a larger rollout, use UploadRollout.
 */
export const maxRolloutRequestBytes = 16 << 20;

// A multiple of the size of a stored page.
/**
 * The nodes in one UploadRollout request. Each part but the last must have exactly this number.
 * @limit rollouts `INVALID_ARGUMENT`.
 */
export const nodesPerPart = 10_000;

/**
 * The nodes that one rollout changes at once. It can select the whole site.
 * @limit rollouts `INVALID_ARGUMENT`. A percentage is reduced to the limit.
 */
export const maxBatchSize = 1_000;

export type BatchSize = { readonly nodes: number } | { readonly percent: number };

/** Rounds a percentage down, but to at least one node. */
export function nodesAtOnce(size: BatchSize, selected: number): number {
  if ('nodes' in size) return size.nodes;
  return Math.min(Math.max(Math.floor((selected * size.percent) / 100), 1), maxBatchSize);
}
