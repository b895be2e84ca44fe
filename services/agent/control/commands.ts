// Implements `slipway agent status` and `slipway agent reset`. Both work whether or not the agent is running.

import { statSync } from 'node:fs';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { messageOf } from '../../../shared/errors.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { printableJson } from '../../../shared/telemetry/printable.ts';
import { CopiedDiskError } from '../copied-disk-error.ts';
import { Tpm } from '../tpm/tpm.ts';
import { ControlSocket, send } from './socket.ts';
import { chooseNode, type NodeSettings, readCopiedDisk, readRefusedCopy } from './starting-node.ts';
import { readState, readStatus, resetState } from './state-dir.ts';
import { type AgentStatus, formatStatus, statusOfCopy } from './status.ts';

/** Returns the text to print. */
export async function statusCommand(
  settings: NodeSettings & { readonly tpm_tcti: string },
  json: boolean,
  env: NodeJS.ProcessEnv,
): Promise<string> {
  const status = {
    ...((await send(settings.state_dir, 'status'))?.result ?? (await readStoppedStatus(settings))),
    ...(await readTpm(new Tpm(settings.tpm_tcti, env))),
  };
  return json ? `${printableJson(JSON.stringify(status, null, 2))}\n` : formatStatus(status);
}

async function readStoppedStatus(settings: NodeSettings): Promise<AgentStatus> {
  // The status does not need the journal, so a damaged one must not hide it.
  const copy = await readCopiedDisk(settings).catch(() => undefined);
  if (copy === undefined) return await readStatus(settings.state_dir);
  const { identity } = await chooseNode(settings, () => {});
  return statusOfCopy(copy, identity);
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
 * @throws StartError; CopiedDiskError, because a reset keeps the node key
 */
export async function resetCommand(settings: NodeSettings, notify: (line: string) => void): Promise<string> {
  const { state_dir: stateDir } = settings;
  const status = await send(stateDir, 'status');
  if (status?.result.mode === 'activating') notify('Waiting for the running activation to finish.');
  if ((await send(stateDir, 'reset')) !== undefined) return 'The node is in provisioning mode.\n';
  const copy = await readRefusedCopy(settings);
  if (copy !== undefined) throw new CopiedDiskError(copy);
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
