// Implements `slipway agent recover`, which runs early in the boot so that no service starts on half an update.

import { messageOf } from '../../../shared/errors.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { settleFiles } from '../platform/interrupted.ts';
import { readJournal } from '../platform/journal.ts';
import { ControlSocket, send } from './socket.ts';
import { readState } from './state-dir.ts';

/**
 * Completes or undoes the file changes of an interrupted activation. Returns the text to print.
 *
 * @throws StartError
 */
export async function recoverCommand(
  { state_dir: stateDir }: { readonly state_dir: string },
  notify: (line: string) => void,
): Promise<string> {
  const nothing = 'No installation was interrupted.\n';
  if (readJournal(stateDir).transaction === undefined || (await send(stateDir, 'status'))) return nothing;
  using _lock = await ControlSocket.lock(stateDir);
  try {
    const { transaction } = readJournal(stateDir);
    if (transaction === undefined) return nothing;
    const warnAbout = (path: string) => (problem: string) => notify(`warning: ${path}: ${problem}`);
    const files = settleFiles(transaction, await readState(stateDir), stateDir, warnAbout);
    return `The installation of run ${transaction.run_id} was interrupted. All ${files} files are in place, and the agent does the rest.\n`;
  } catch (cause) {
    throw new StartError(
      `cannot finish an interrupted installation; the agent tries again when it starts: ${messageOf(cause)}`,
      { cause },
    );
  }
}
