// Implements `slipway agent reset --forget`, which prepares a machine to be captured as an image.

import { existsSync, rmSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { syncDirectory } from '../../../shared/files/safe-fs.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { removeDeliveredCredentials, withInstalled } from '../platform/delivered-credentials.ts';
import { readJournal } from '../platform/journal.ts';
import { withServicePaths } from '../platform/management.ts';
import { type Directories, WritePolicy } from '../platform/write-policy.ts';
import { ControlSocket, send } from './socket.ts';
import { readState } from './state-dir.ts';
import { stateEntries } from './state-entries.ts';

const exitPollMs = 100;
const maxExitPolls = 300;

/**
 * Stops the agent, which would otherwise create a new key at once, and removes the node key, the state and the
 * delivered credentials. Returns the text to print.
 *
 * @throws StartError; file system errors, after which the command can be repeated
 */
export async function forgetCommand(settings: Directories, notify: (line: string) => void): Promise<string> {
  const { state_dir: stateDir } = settings;
  if (!existsSync(stateDir)) return 'This machine has no node key and no state.\n';
  const wasRunning = await stopAgent(stateDir, notify);
  using _lock = await ControlSocket.lock(stateDir);
  const journal = readJournal(stateDir);
  const directories = withServicePaths(settings, journal.managed);
  if (journal.transaction !== undefined)
    throw new StartError(
      'an activation was interrupted; start the agent to finish it, then repeat this command',
    );
  // A damaged manifest must not keep the keys on the disk. The journal lists the files too.
  const state = await readState(stateDir).catch(() => undefined);
  const failures: unknown[] = [];
  const removed = removeDeliveredCredentials(
    withInstalled(
      { ...journal, created: journal.created.filter((path) => existsSync(path)) },
      state?.configuration?.files ?? [],
    ),
    directories,
    (error) => failures.push(error),
  );
  // The state has the originals, which a repetition needs.
  if (failures.length > 0) throw failures[0];
  const policy = new WritePolicy(directories);
  const installed = [...journal.created, ...(journal.replaced ?? [])];
  for (const path of installed.filter((each) => existsSync(each) && !removed.includes(each))) {
    if (!policy.allows(path))
      notify(`Left ${printable(path)}, because it is outside the directories that the agent may write.`);
    else if (journal.private_paths?.includes(path))
      notify(`Left ${printable(path)}, because the machine may need it. Check it for secrets.`);
  }
  for (const path of stateEntries(stateDir)) {
    if (basename(path) !== 'agent.sock') rmSync(path, { recursive: statSync(path).isDirectory() });
  }
  syncDirectory(stateDir);
  return [
    ...removed.map(
      (path) => `${existsSync(path) ? 'Restored the original of' : 'Removed'} ${printable(path)}`,
    ),
    `Removed the node key and the state. The agent ${wasRunning ? 'was stopped' : 'is not running'}, and creates a new key when it next starts.`,
    '',
  ].join('\n');
}

/** Returns false if no agent was running. */
async function stopAgent(stateDir: string, notify: (line: string) => void): Promise<boolean> {
  const status = await send(stateDir, 'status');
  if (status === undefined) return false;
  if (status.result.mode === 'activating') notify('Waiting for the running activation to finish.');
  await send(stateDir, 'stop').catch((cause: unknown) => {
    throw new StartError('cannot stop the running agent; stop it, then repeat this command', { cause });
  });
  for (let poll = 0; poll < maxExitPolls; poll++) {
    if ((await send(stateDir, 'status').catch(() => status)) === undefined) break;
    await sleep(exitPollMs);
  }
  return true;
}
