// Recognizes the machines that have joined a change's rollout during their first configuration.

import type { NodeRecord } from '../../model/node-record.ts';
import type { Rollout } from './rollout.ts';

/** An enrolled agent checks in as it confirms. Other agents never do, and must not use up the rollout's wait. */
const firstCheckInMs = 60_000;

/**
 * Returns true if the rollout waits for the node's first configuration to end.
 *
 * @param now Unix milliseconds
 */
export function awaitsFirstConfiguration(
  { change }: Rollout,
  record: NodeRecord | undefined,
  now: number,
): boolean {
  if (change === undefined || record === undefined) return false;
  const { state, checkIn, confirmed } = record;
  if (state === 'RUNNING' || state === 'AWAITING_CONFIRMATION') return true;
  return state === 'CONFIRMED' && checkIn === undefined && now - (confirmed?.at ?? 0) < firstCheckInMs;
}
