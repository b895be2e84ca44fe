// Recognizes the machines that have joined a change's rollout during their first configuration.

import type { NodeRecord } from '../../model/node-record.js';
import type { Rollout } from './rollout.js';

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

/** Returns true if a change has selected the node without knowing its content. */
export function isUnplanned({ change, hasFingerprints }: Rollout, fingerprint: string | undefined): boolean {
  return change !== undefined && hasFingerprints === true && fingerprint === '';
}

/**
 * Returns true if the node is unplanned because it was not configured yet. Like any new machine, it receives the
 * current revision, even if that is later than the rollout's.
 */
export function isNewMachine(
  rollout: Rollout,
  fingerprint: string | undefined,
  record: NodeRecord | undefined,
): boolean {
  const wasConfigured = record?.state === 'CONFIRMED' && (record.confirmed?.at ?? 0) < rollout.startedAt;
  return isUnplanned(rollout, fingerprint) && !wasConfigured;
}
