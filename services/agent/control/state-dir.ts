// Opens the agent's state directory.

import { diskFiles } from '../../../shared/agent/state/files.ts';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../../shared/agent/state/manifest.ts';
import { NodeKey } from '../../../shared/agent/state/node-key.ts';
import { type NodeState, withdrawConfiguration } from '../../../shared/agent/state/node-state.ts';
import { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import type { AgentStatus, ProcessStatus } from './status.ts';
import { statusOf } from './status.ts';

/** Returns a store that has not been loaded. The node's keys stay in `stateDir` until they are activated. */
export function newStore(stateDir: string, identity: Identity): NodeStore {
  return new NodeStore({ identity, directory: stateDir, files: diskFiles, disk: new Semaphore(1) });
}

/**
 * Reads the stored state without changing it.
 *
 * @returns undefined if the agent has not stored any
 * @throws StartError if the manifest is unreadable or damaged
 */
export async function readState(stateDir: string): Promise<NodeState | undefined> {
  const path = manifestPath(stateDir);
  const manifest = await diskFiles.read(path).catch((cause: unknown) => {
    throw new StartError(`cannot read the agent's state: ${messageOf(cause)}`, { cause });
  });
  try {
    return manifest && decodeManifest(manifest.toString());
  } catch (cause) {
    const advice = 'restore it, or delete it to have this node provisioned again';
    throw new StartError(`${path} is damaged or from a newer version; ${advice}: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/**
 * Reads the node key without creating it.
 *
 * @throws StartError if it is unreadable or damaged
 */
export function readNodeKey(stateDir: string): Promise<NodeKey | undefined> {
  return NodeKey.read(diskFiles, stateDir).catch((cause: unknown) => {
    if (cause instanceof StartError) throw cause;
    throw new StartError(`cannot read the node key: ${messageOf(cause)}`, { cause });
  });
}

/** Returns the status from the files, and from the running agent if the caller is that agent. */
export async function readStatus(stateDir: string, process?: ProcessStatus): Promise<AgentStatus> {
  return statusOf(await readState(stateDir), process, await readNodeKey(stateDir));
}

/** Makes the next boot start in provisioning mode. No boot may be using the state. */
export async function resetState(stateDir: string): Promise<void> {
  const state = await readState(stateDir);
  if (state === undefined) return;
  const store = newStore(stateDir, state.identity);
  await store.load();
  await store.save(withdrawConfiguration);
}
