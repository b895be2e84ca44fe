// The state transition at the start of a boot, after the configuration files have been installed.

import { findRun, type NodeState, withRun } from './node-state.ts';
import { dropUpdate } from './update.ts';

/**
 * Marks a committed configuration as installed, and confirms its run if the node left provisioning mode.
 * Forgets a withdrawn configuration and a pending update. Marks an interrupted upgrade as failed.
 *
 * @param now Unix milliseconds
 * @returns the same object if nothing changes
 */
export function completeStart(state: NodeState, provisioning: boolean, now: number): NodeState {
  return finalizeUpgrade(finalizeConfiguration(dropUpdate(state, now), provisioning, now), now);
}

function finalizeConfiguration(state: NodeState, provisioning: boolean, now: number): NodeState {
  const { configuration } = state;
  switch (configuration?.status) {
    case undefined:
      return state;
    case 'WITHDRAWN':
      return { ...state, configuration: undefined };
    case 'COMMITTED': {
      const installed = {
        ...configuration,
        status: 'INSTALLED',
        staging: '',
        replaces: [],
        managed: undefined,
      } as const;
      const next: NodeState = { ...state, configuration: installed };
      return provisioning ? next : confirmRun({ ...next, lockHolder: undefined, formerLockHolders: [] }, now);
    }
    case 'INSTALLED': {
      // A later Restart or Shutdown from the same run changed its stage, so confirm the run again.
      const stage = findRun(state, configuration.runId)?.stage;
      return provisioning || stage === undefined || stage === 'CONFIRMED' ? state : confirmRun(state, now);
    }
  }
}

function confirmRun(state: NodeState, now: number): NodeState {
  const { configuration } = state;
  if (configuration === undefined) return state;
  const { runId, digest } = configuration;
  return withRun(state, { runId, stage: 'CONFIRMED', configurationDigest: digest, updatedAt: now });
}

/** Clears the `upgraded` flag, and fails a run whose upgrade was interrupted. */
function finalizeUpgrade(state: NodeState, now: number): NodeState {
  const interrupted = state.runs.find(({ stage }) => stage === 'UPGRADING');
  const next = state.upgraded ? { ...state, upgraded: false } : state;
  return interrupted === undefined
    ? next
    : withRun(next, { ...interrupted, stage: 'FAILED', updatedAt: now });
}
