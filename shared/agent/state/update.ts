// The state transitions of an update or a renewal: commit, then promote or drop.

import {
  configurationIdOf,
  findRun,
  type NodeState,
  type PendingUpdate,
  withRun,
  withStage,
} from './node-state.ts';

/** Stores an update beside the installed configuration, in place of an earlier one. */
export function commitUpdate(state: NodeState, pending: PendingUpdate, now: number): NodeState {
  const configurations = state.configurations + 1;
  return withRun(
    { ...dropUpdate(state, now), configurations, activationFailure: undefined, pending },
    { runId: pending.runId, stage: 'CONFIGURED', configurationDigest: pending.digest, updatedAt: now },
  );
}

/** Returns the update that a start must activate, which is one whose own run has restarted the node. */
export function acceptedUpdate(state: NodeState): PendingUpdate | undefined {
  const { pending } = state;
  return pending && findRun(state, pending.runId)?.stage === 'RESTARTING' ? pending : undefined;
}

/** Records that the update's files are in place. It stays pending until the store has moved its keys. */
export function promoteUpdate(state: NodeState, now: number): NodeState {
  const { configuration: old, pending } = state;
  if (old === undefined || pending === undefined) return state;
  const { runId, files, directories, links, credentials, credentialFiles, secretPaths, privatePaths } =
    pending;
  const renewed = old.files.map((file) => files.find(({ path }) => path === file.path) ?? file);
  const content =
    pending.kind === 'renewal'
      ? {
          files: renewed,
          credentialFiles: credentialFiles ?? old.credentialFiles,
          configurationId: configurationIdOf(old),
        }
      : { files, directories, links, credentialFiles, secretPaths, privatePaths, configurationId: runId };
  return {
    ...withStage(state, runId, 'CONFIRMED', now),
    configuration: { ...old, ...content, credentials, updateRunId: runId },
    pending: { ...pending, status: 'INSTALLED' },
  };
}

/** Forgets the pending update, and fails its run unless it was promoted. */
export function dropUpdate(state: NodeState, now: number): NodeState {
  const { pending } = state;
  if (pending === undefined) return state;
  const next = { ...state, pending: undefined };
  return pending.status === 'INSTALLED' ? next : withStage(next, pending.runId, 'FAILED', now);
}
