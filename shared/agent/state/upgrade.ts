// The state transitions of an upgrade: begin, then complete or fail.

import type { RunId } from '../../model/identity.ts';
import { invalidateConfiguration, type NodeState, withStage } from './node-state.ts';

/** Begins an upgrade. Withdraws a committed configuration, because it was created for the old release. */
export function beginUpgrade(state: NodeState, runId: RunId, now: number): NodeState {
  return withStage(invalidateConfiguration(state, []), runId, 'UPGRADING', now);
}

/** Records the release that the next start will run. */
export function completeUpgrade(
  state: NodeState,
  runId: RunId,
  release: string | undefined,
  now: number,
): NodeState {
  return { ...withStage(state, runId, 'UPGRADED', now), release, upgraded: true };
}

/** Records a failed upgrade and restores the previous version. */
export function failUpgrade(
  state: NodeState,
  runId: RunId,
  previousVersion: string | undefined,
  now: number,
): NodeState {
  return { ...withStage(state, runId, 'FAILED', now), release: previousVersion, upgraded: false };
}
