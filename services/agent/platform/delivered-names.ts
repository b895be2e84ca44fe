// Records the host names that activations give the machine, so that the next start does not take it for a cloned disk.

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { NodeState } from '../../../shared/agent/state/node-state.js';
import { ignoreErrors } from '../../../shared/errors.js';
import { readCredentialFile } from './installed-files.js';
import { awaitingActivation } from './interrupted.js';
import { type Journal, readJournal, writeJournal } from './journal.js';
import {
  hasName,
  hostnameFile,
  type MachineNames,
  namesInHostnameFile,
  usableName,
} from './machine-names.js';
import { resolvableDirectories } from './write-policy.js';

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
  const record = (changes: Partial<Journal>) => {
    const journal = readJournal(stateDir);
    const isSame = Object.entries(changes).every(([key, value]) =>
      isDeepStrictEqual(Reflect.get(journal, key), value),
    );
    // The agent must also start and roll back on a full disk. An unfinished comparison is repeated at the next start.
    if (!isSame) ignoreErrors(() => writeJournal(stateDir, { ...journal, ...changes }));
  };
  const journal = readJournal(stateDir);
  const before = await readNames();
  const mayRunHooks = awaitingActivation(state) !== undefined || journal.names_before !== undefined;
  const known = await deliveredNames(journal, state, before);
  const snapshot = mayRunHooks ? snapshotOf(before) : undefined;
  record({ delivered_names: withoutReplaced(known, before), names_before: snapshot });
  if (snapshot === undefined) return await activate();

  let isFinished = false;
  try {
    await activate();
    isFinished = true;
  } finally {
    const after = await readNames();
    record({
      delivered_names: withoutReplaced([...known, ...changedNames(snapshot, after)], after),
      // A hook outlives an agent that is stopping, and may still rename the machine.
      names_before: isFinished ? undefined : snapshotOf(after),
    });
  }
}

/** Returns the names that Slipway has delivered, including those from an activation that was interrupted on this machine. */
export async function deliveredNames(
  { delivered_names: recorded = [], names_before: before }: Journal,
  state: NodeState | undefined,
  names: MachineNames,
): Promise<string[]> {
  const interrupted = before?.machine === snapshotOf(names).machine ? changedNames(before, names) : [];
  return [...recorded, ...interrupted, ...(await namesInDeliveredFiles(state))];
}

/** Also covers a file that an older agent has installed, and a host's /etc that is mounted into the agent's container. */
async function namesInDeliveredFiles(state: NodeState | undefined): Promise<string[]> {
  const [target] = resolvableDirectories([hostnameFile]);
  const files = [state?.configuration, state?.pending].flatMap((each) => each?.files ?? []);
  const names: string[] = [];
  for (const { path, sha256 } of files.filter(({ path }) => path === target || path.endsWith(hostnameFile))) {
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

/** Forgets the earlier names once a later one is in use, so that a clone can take them. */
function withoutReplaced(delivered: readonly string[], names: MachineNames): string[] | undefined {
  const isAnyInUse = delivered.some((name) => hasName(names, name));
  const kept = delivered.filter(
    (name) => !isAnyInUse || hasName(names, name) || names.staticNames?.includes(name),
  );
  return kept.length === 0 ? undefined : [...new Set(kept)];
}
