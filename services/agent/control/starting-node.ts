// Determines which node the agent starts as, from its settings, its saved state and the machine.

import { type Identity, parseIdentity } from '../../../shared/model/identity.ts';
import { defaultIdentity, isDerivedName } from '../identity.ts';
import { type CopiedDisk, findCopiedDisk } from '../platform/copied-disk.ts';
import { deliveredNames } from '../platform/delivered-names.ts';
import { readJournal } from '../platform/journal.ts';
import { type MachineReader, thisMachine } from '../platform/machine-names.ts';
import { readNodeKey, readState } from './state-dir.ts';

export interface NodeSettings {
  readonly state_dir: string;
  readonly identity?: Identity | undefined;
  readonly accept_machine?: string | undefined;
}

export interface StartingNode {
  /** If it differs from the state's, the first boot discards the state and the former node's credentials. */
  readonly identity: Identity;
  /** Set if the agent must not start, because the state is a copy and the machine has no name of its own. */
  readonly refusedCopy: CopiedDisk | undefined;
}

/**
 * Changes nothing.
 *
 * @throws StartError if the state is damaged; ConfigError if the machine has no usable name
 */
export async function chooseNode(
  settings: NodeSettings,
  warn: (warning: string) => void,
  reader: MachineReader = thisMachine,
): Promise<StartingNode> {
  const copy = await readCopiedDisk(settings, reader);
  const identity = settings.identity ?? (await nameAfterMachine(settings.state_dir, copy, warn, reader));
  return { identity, refusedCopy: copy?.of === identity ? copy : undefined };
}

/**
 * Returns the copy for which the agent would refuse to start with these settings. Does not throw, because the agent
 * itself reports a damaged state or a missing name.
 */
export async function readRefusedCopy(settings: NodeSettings): Promise<CopiedDisk | undefined> {
  const node = await chooseNode(settings, () => {}).catch(() => undefined);
  return node?.refusedCopy;
}

/**
 * Returns undefined if there is no state, or if it is this machine's own.
 *
 * @throws StartError if the state is damaged
 */
export async function readCopiedDisk(
  { state_dir: stateDir, accept_machine: accepted }: NodeSettings,
  reader: MachineReader = thisMachine,
): Promise<CopiedDisk | undefined> {
  const keyName = await readKeyName(stateDir);
  const owner = (await readState(stateDir))?.identity ?? keyName;
  // A damaged journal must stop the start with a clear error, instead of failing every boot.
  const journal = readJournal(stateDir);
  return owner && findCopiedDisk(journal, owner, reader.read(), accepted);
}

async function nameAfterMachine(
  stateDir: string,
  copy: CopiedDisk | undefined,
  warn: (warning: string) => void,
  reader: MachineReader,
): Promise<Identity> {
  const names = await reader.readNames();
  const state = await readState(stateDir);
  const keyName = await readKeyName(stateDir);
  // A node that has only a key yet may still get a better name, but must not lose the key to a new machine ID.
  const identity = state?.identity ?? (keyName && isDerivedName(keyName) ? keyName : undefined);
  if (identity === undefined) return defaultIdentity(names, undefined, warn);
  const journal = readJournal(stateDir);
  const previous = {
    identity,
    wasConfigured: journal.machine_id !== undefined || state?.configuration !== undefined,
    // A copy with the same machine ID may be a move to hardware that has no name yet. It stops, and keeps its keys.
    isClone: copy?.changed.includes('MACHINE_ID') ?? false,
    deliveredNames: await deliveredNames(journal, state, names, copy !== undefined),
  };
  return defaultIdentity(names, previous, warn);
}

async function readKeyName(stateDir: string): Promise<Identity | undefined> {
  const key = await readNodeKey(stateDir);
  return key && parseIdentity(key.identity);
}
