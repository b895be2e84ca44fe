// Decides whether the agent's state was copied from another machine, and records the machine for that comparison.
//
// A machine has three marks: its machine ID, its host name and its firmware's UUID. Each can change on its own: after
// `cloud-init clean`, a rename or a new mainboard. The disk is a copy if at least two differ from the agent's last start.
// An ID that is unknown on either side does not differ. For example, a new machine ID at one start and a new host name at
// the next leave the node as it is, but both at once make a copy. A container is never a copy, because its runtime can
// change all three while its volume stays the only one.

import { createHmac } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Identity } from '../../../shared/model/identity.ts';
import { normaliseFirmwareUuid } from './firmware-uuid.ts';
import { type Journal, type MachineRecord, readJournal, writeJournal } from './journal.ts';
import { isSameHost, type Machine, usableName } from './machine-names.ts';

export type MachineMark = 'MACHINE_ID' | 'HOST_NAME' | 'FIRMWARE_UUID';

export interface CopiedDisk {
  /** The node whose state the disk has. */
  readonly of: Identity;
  readonly changed: readonly MachineMark[];
  /** The value of the setting `accept_machine` that makes this machine that node. */
  readonly acceptMachine: string;
}

/** The value of `accept_machine` that accepts every machine. */
const anyMachine = 'any';

/**
 * Returns undefined if the state is this machine's own.
 *
 * @param owner the node that the state belongs to
 * @param accepted the setting `accept_machine`
 */
export function findCopiedDisk(
  journal: Journal,
  owner: Identity,
  machine: Machine,
  accepted: string | undefined,
): CopiedDisk | undefined {
  const changed = changedMarks(lastMachine(journal, owner), machine);
  if (changed.length < 2 || machine.isContainer) return undefined;
  const acceptMachine = codeOf(machine);
  if (accepted === acceptMachine || accepted === anyMachine) return undefined;
  return { of: owner, changed, acceptMachine };
}

/**
 * Records the machine as the node's own, and returns the marks that have changed.
 *
 * @throws StartError if the journal is damaged; file system errors
 */
export function recordMachine(stateDir: string, identity: Identity, machine: Machine): MachineMark[] {
  const journal = readJournal(stateDir);
  const last = lastMachine(journal, identity);
  const record: MachineRecord = {
    identity,
    // An ID that cannot be read at one start must still reveal a later copy.
    machine_id: machine.machineId ?? last.machine_id,
    firmware_uuid: normaliseFirmwareUuid(machine.productUuid) ?? last.firmware_uuid,
    host_names: [...new Set([hostNameOf(machine), ...(machine.staticNames ?? [])])],
  };
  if (!isDeepStrictEqual(record, last)) writeJournal(stateDir, { ...journal, machine: record });
  return changedMarks(last, machine);
}

/** Returns the node's record, with every field. A journal stored by 0.6.0 or older has none, but has some marks elsewhere. */
function lastMachine(journal: Journal, identity: Identity): MachineRecord {
  const unknown = { identity, machine_id: undefined, firmware_uuid: undefined, host_names: undefined };
  const { machine, names_before: interrupted } = journal;
  if (machine !== undefined) return machine.identity === identity ? { ...unknown, ...machine } : unknown;
  if (interrupted === undefined) return { ...unknown, machine_id: journal.machine_id };
  const [machineId, uuid] = interrupted.machine.split(' ');
  return {
    identity,
    machine_id: machineId || undefined,
    firmware_uuid: normaliseFirmwareUuid(uuid),
    host_names: interrupted.names.flatMap((name) => usableName(name) ?? []),
  };
}

function changedMarks(last: MachineRecord, machine: Machine): MachineMark[] {
  const changed: MachineMark[] = [];
  if (idsDiffer(last.machine_id, machine.machineId)) changed.push('MACHINE_ID');
  if (last.host_names?.every((name) => !isSameHost(hostNameOf(machine), name))) changed.push('HOST_NAME');
  if (idsDiffer(last.firmware_uuid, normaliseFirmwareUuid(machine.productUuid)))
    changed.push('FIRMWARE_UUID');
  return changed;
}

function idsDiffer(last: string | undefined, current: string | undefined): boolean {
  return last !== undefined && current !== undefined && last !== current;
}

/** All placeholders, such as localhost, count as the same name. */
function hostNameOf({ hostname }: Machine): string {
  return usableName(hostname) ?? '';
}

/** The code fits one machine, so it accepts no further copy. machine-id(5) asks for a keyed hash of the ID. */
function codeOf(machine: Machine): string {
  const marks = [machine.machineId, hostNameOf(machine), normaliseFirmwareUuid(machine.productUuid)];
  const hash = createHmac('sha256', 'slipway machine').update(marks.join(' ')).digest('hex');
  return `machine-${hash.slice(0, 12)}`;
}
