// Decides how an interrupted installation continues, and can put its files in order without running a hook.

import type {
  CommittedConfiguration,
  NodeState,
  PendingUpdate,
} from '../../../shared/agent/state/node-state.ts';
import { acceptedUpdate } from '../../../shared/agent/state/update.ts';
import { messageOf } from '../../../shared/errors.ts';
import { installFiles, restoreFiles, type WarnAbout } from './file-transaction.ts';
import type { Transaction } from './journal.ts';
import { ProgressFile } from './progress-file.ts';

/** Returns the configuration or update that awaits activation. */
export function awaitingActivation(state: NodeState): CommittedConfiguration | PendingUpdate | undefined {
  return state.configuration?.status === 'COMMITTED' ? state.configuration : acceptedUpdate(state);
}

export function nextStepOf(
  { run_id: runId }: Transaction,
  state: NodeState | undefined,
  stateDir: string,
): 'COMMIT' | 'CONTINUE' | 'ROLL_BACK' {
  const installed = state?.configuration?.status === 'INSTALLED' ? state.configuration : undefined;
  if ((installed?.updateRunId ?? installed?.runId) === runId) return 'COMMIT';
  const isWanted = state && awaitingActivation(state)?.runId === runId && new ProgressFile(stateDir).exists;
  return isWanted ? 'CONTINUE' : 'ROLL_BACK';
}

/**
 * Leaves either all old or all new files in place. The journal does not change, so the agent repeats the step when it
 * starts, and then runs the hooks.
 *
 * @throws if a file can be neither installed nor restored
 */
export function settleFiles(
  transaction: Transaction,
  state: NodeState | undefined,
  stateDir: string,
  warnAbout: WarnAbout,
): 'new' | 'old' {
  const step = nextStepOf(transaction, state, stateDir);
  if (step === 'COMMIT' || (step === 'CONTINUE' && transaction.phase === 'ACTIVATED')) return 'new';
  if (step === 'CONTINUE' && transaction.phase === 'INSTALLING') {
    try {
      installFiles(transaction);
      return 'new';
    } catch (error) {
      warnAbout(stateDir)(`cannot install the files, so the old ones are restored: ${messageOf(error)}`);
      // Removing the progress file marks the activation as failed, so the agent also rolls back when it starts.
      new ProgressFile(stateDir).remove();
    }
  }
  const problems = restoreFiles(transaction, stateDir, warnAbout);
  if (problems.length > 0) throw new Error(problems.map(({ description }) => description).join('; '));
  return 'old';
}
