// Implements `slipway agent status` and `slipway agent reset`. Both work whether or not the agent is running.

import { statSync } from 'node:fs';
import { manifestPath } from '../../../shared/agent/state/layout.js';
import { messageOf } from '../../../shared/errors.js';
import { StartError } from '../../../shared/process/start-error.js';
import { printableJson } from '../../../shared/telemetry/printable.js';
import { Tpm } from '../tpm/tpm.js';
import { ControlSocket, send } from './socket.js';
import { readState, readStatus, resetState } from './state-dir.js';
import { type AgentStatus, formatStatus } from './status.js';

interface Settings {
  readonly state_dir: string;
}

/** Returns the text to print. */
export async function statusCommand(
  { state_dir: stateDir, tpm_tcti: tcti }: Settings & { readonly tpm_tcti: string },
  json: boolean,
  env: NodeJS.ProcessEnv,
): Promise<string> {
  const status = {
    ...((await send(stateDir, 'status'))?.result ?? (await readStatus(stateDir))),
    ...(await readTpm(new Tpm(tcti, env))),
  };
  return json ? `${printableJson(JSON.stringify(status, null, 2))}\n` : formatStatus(status);
}

async function readTpm(tpm: Tpm): Promise<Pick<AgentStatus, 'tpm' | 'tpmError'>> {
  if (tpm.isAbsent) return {};
  const problem: { tpmError?: string } = {};
  return await tpm
    .hashes((tpmError) => Object.assign(problem, { tpmError }))
    .then(
      (hashes) => ({ tpm: hashes, ...problem }),
      (error) => ({ tpmError: messageOf(error) }),
    );
}

/**
 * Returns the text to print.
 *
 * @param notify receives progress messages
 */
export async function resetCommand(
  { state_dir: stateDir }: Settings,
  notify: (line: string) => void,
): Promise<string> {
  const status = await send(stateDir, 'status');
  if (status?.result.mode === 'activating') notify('Waiting for the running activation to finish.');
  if ((await send(stateDir, 'reset')) !== undefined) return 'The node is in provisioning mode.\n';
  if ((await readState(stateDir)) !== undefined) {
    // Files written by another user, such as root, would be unreadable for the agent.
    const { uid } = statSync(manifestPath(stateDir));
    if (uid !== process.geteuid?.()) {
      throw new StartError(`the state in ${stateDir} belongs to user ${uid}; run this command as that user`);
    }
    const lock = await ControlSocket.lock(stateDir);
    await resetState(stateDir).finally(() => lock.close());
  }
  return 'The agent is not running. It will start in provisioning mode.\n';
}
