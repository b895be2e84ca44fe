// Records the host names that activations give the machine, so that the next start does not take it for a cloned disk.
//
// A machine whose name differs from its identity is normally a clone, and starts as a new node. A name that changed
// during an activation came from Slipway, so the journal lists it as delivered, and it does not count. The list keeps
// only the names that the machine still uses. For example, a profile renames the node to web-1 and later to web-2. Only
// web-2 stays listed, so a copy of the disk that boots as web-1 is recognised as a clone.

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { NodeState } from '../../../shared/agent/state/node-state.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { readCredentialFile } from './installed-files.ts';
import { awaitingActivation } from './interrupted.ts';
import { type Journal, readJournal, writeJournal } from './journal.ts';
import {
  hasName,
  hostnameFile,
  type MachineNames,
  namesInHostnameFile,
  usableName,
} from './machine-names.ts';
import { resolvableDirectories } from './write-policy.ts';

type Snapshot = NonNullable<Journal['names_before']>;

/**
 * Runs the activation step of a boot, and records each name that changes during it. A hook can set a name in any way, so
 * the agent compares the machine's names instead of interpreting the configuration.
 */
export async function recordingNames(
  stateDir: string,
  state: NodeState,
  readNames: () => Promise<MachineNames>,
  activate: () => Promise<void>,
): Promise<void> {
  const journal = readJournal(stateDir);
  const before = await readNames();
  const mayRunHooks = awaitingActivation(state) !== undefined || journal.names_before !== undefined;
  const known = await deliveredNames(journal, state, before, false);
  const snapshot = mayRunHooks ? snapshotOf(before) : undefined;
  record(stateDir, withoutReplaced(known, before), snapshot);
  if (snapshot === undefined) return await activate();

  let isFinished = false;
  try {
    await activate();
    isFinished = true;
  } finally {
    const after = await readNames();
    const delivered = withoutReplaced([...known, ...changedNames(snapshot, after)], after);
    // A hook outlives an agent that is stopping, and may still rename the machine.
    record(stateDir, delivered, isFinished ? undefined : snapshotOf(after));
  }
}

function record(stateDir: string, delivered: string[] | undefined, snapshot: Snapshot | undefined): void {
  const journal = readJournal(stateDir);
  if (isDeepStrictEqual([journal.delivered_names, journal.names_before], [delivered, snapshot])) return;
  // The agent must also start and roll back on a full disk. An unfinished comparison is repeated at the next start.
  ignoreErrors(() =>
    writeJournal(stateDir, { ...journal, delivered_names: delivered, names_before: snapshot }),
  );
}

/** Returns the names that Slipway has delivered, including those from an activation that was interrupted on this machine. */
export async function deliveredNames(
  { delivered_names: recorded = [], names_before: before }: Journal,
  state: NodeState | undefined,
  names: MachineNames,
  isCopy: boolean,
): Promise<string[]> {
  const interrupted = before === undefined || isCopy ? [] : changedNames(before, names);
  const [ownFile] = resolvableDirectories([hostnameFile]);
  const own = await namesInDeliveredFiles(state, (path) => path === ownFile);
  // Another etc/hostname is either the host's, mounted into the agent's container, or a guest's.
  const mounted = await namesInDeliveredFiles(state, (path) => path.endsWith(hostnameFile));
  const inUse = isCopy ? [] : mounted.filter((name) => hasName(names, name));
  return [...recorded, ...interrupted, ...own, ...inUse];
}

/** Returns the journal for a new node. Its /etc/hostname counts as its own, because the original names the former node. */
export function withoutFormerNames(journal: Journal): Journal {
  const [ownFile] = resolvableDirectories([hostnameFile]);
  return {
    ...journal,
    created: journal.created.filter((path) => path !== ownFile),
    replaced: journal.replaced?.filter((path) => path !== ownFile),
    originals: journal.originals?.filter(({ path }) => path !== ownFile),
    delivered_names: undefined,
    names_before: undefined,
  };
}

/** Also covers a file that was installed under a journal without `delivered_names`. */
async function namesInDeliveredFiles(
  state: NodeState | undefined,
  isSelected: (path: string) => boolean,
): Promise<string[]> {
  const files = [state?.configuration, state?.pending].flatMap((each) => each?.files ?? []);
  const names: string[] = [];
  for (const { path, sha256 } of files.filter(({ path }) => isSelected(path))) {
    const text = (await readCredentialFile(path)) ?? '';
    if (hash('sha256', text) === sha256) names.push(...namesInHostnameFile(text));
  }
  return names;
}

function snapshotOf({
  machineId,
  productUuid,
  hostname,
  fqdn = '',
  staticNames = [],
}: MachineNames): Snapshot {
  return { machine: [machineId, productUuid].join(' '), names: [hostname, fqdn, ...staticNames] };
}

/** Compares by position, because a hook can apply a name that /etc/hostname already had. */
function changedNames(before: Snapshot, now: MachineNames): string[] {
  const changed = snapshotOf(now).names.filter((name, index) => name !== before.names[index]);
  return changed.flatMap((name) => usableName(name) ?? []);
}

/**
 * Returns the delivered names that the machine has now, or will have at its next boot. A machine that boots under any
 * other name then counts as a new node, even if Slipway once delivered that name. If the machine has none of the names,
 * as before the reboot that applies a delivered /etc/hostname, all of them stay.
 */
function withoutReplaced(delivered: readonly string[], names: MachineNames): string[] | undefined {
  const isAnyInUse = delivered.some((name) => hasName(names, name));
  const kept = delivered.filter(
    (name) => !isAnyInUse || hasName(names, name) || names.staticNames?.includes(name),
  );
  return kept.length === 0 ? undefined : [...new Set(kept)];
}
