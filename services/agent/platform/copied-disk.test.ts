import { expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { findCopiedDisk, recordMachine } from './copied-disk.ts';
import { type Journal, readJournal } from './journal.ts';
import type { Machine } from './machine-names.ts';

const identity = 'web-1.example.net' as Identity;
const uuid = 'd0df4c54-4ecb-4a4b-9954-5bdf3ed5c3b8';
const original: Machine = { hostname: 'server', machineId: 'a', productUuid: uuid };
const newId = { machineId: 'b' };
const newName = { hostname: 'clone' };
const newUuid = { productUuid: '4c4c4544-0051-3410-8051-b5c04f375931' };

/** Returns the journal of a node that has started on each of these variations of the original. */
function journalAfter(...starts: Partial<Machine>[]): Journal {
  const stateDir = temporaryDirectory();
  for (const changes of starts) recordMachine(stateDir, identity, { ...original, ...changes });
  return readJournal(stateDir);
}

function copyOn(changes: Partial<Machine>, journal = journalAfter({}), accepted?: string) {
  return findCopiedDisk(journal, identity, { ...original, ...changes }, accepted);
}

test.each([
  [{ ...newId, ...newName }, ['MACHINE_ID', 'HOST_NAME']],
  [{ ...newId, hostname: 'localhost' }, ['MACHINE_ID', 'HOST_NAME']],
  [{ ...newId, ...newUuid }, ['MACHINE_ID', 'FIRMWARE_UUID']],
  [{ ...newName, ...newUuid }, ['HOST_NAME', 'FIRMWARE_UUID']],
  [{ ...newId, ...newName, ...newUuid }, ['MACHINE_ID', 'HOST_NAME', 'FIRMWARE_UUID']],
])('finds a copy after the changes %j', (changes, changed) => {
  expect(copyOn(changes)).toMatchObject({ of: identity, changed });
});

test.each<[string, Partial<Machine>]>([
  ['nothing new', {}],
  ['a new machine ID', newId],
  ['a new host name', newName],
  ['a new UUID', newUuid],
  ['a new host name and no machine ID', { ...newName, machineId: undefined }],
  ['a new machine ID and a domain', { ...newId, hostname: 'Server.example.net' }],
  ['everything new in a container', { ...newId, ...newName, ...newUuid, isContainer: true }],
])('finds no copy on a machine with %s', (_, changes) => {
  expect(copyOn(changes)).toBeUndefined();
});

test.each([
  '',
  'Not Settable',
  uuid.toUpperCase(),
  '544cdfd0-cb4e-4b4a-9954-5bdf3ed5c3b8',
  '00000000-0000-0000-0000-000000000000',
  'FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF',
  '03000200-0400-0500-0006-000700080009',
  '00020003-0004-0005-0006-000700080009',
])('does not take the UUID %j for a change, before or after', (productUuid) => {
  expect(copyOn({ ...newId, productUuid })).toBeUndefined();
  expect(copyOn(newId, journalAfter({ productUuid }))).toBeUndefined();
});

test('follows changes that come at separate starts', () => {
  expect(copyOn({ ...newId, ...newName }, journalAfter({}, newId))).toBeUndefined();
  expect(copyOn({ ...newId, ...newName }, journalAfter({}, newName))).toBeUndefined();
});

test('expects the host name that /etc/hostname had for the next boot', () => {
  expect(copyOn({ ...newId, hostname: 'shop' }, journalAfter({ staticNames: ['shop'] }))).toBeUndefined();
});

test('remembers the IDs across a start at which they cannot be read', () => {
  const journal = journalAfter({}, { machineId: undefined, productUuid: '' });
  expect(copyOn({ ...newId, ...newUuid }, journal)).toBeDefined();
});

test('accepts only the machine that the setting names, unless it is "any"', () => {
  const journal = journalAfter({});
  const moved = { ...newId, ...newName };
  const code = copyOn(moved, journal)?.acceptMachine;
  expect(copyOn(moved, journal, code)).toBeUndefined();
  for (const other of [{ machineId: 'c' }, { hostname: 'third' }, newUuid]) {
    expect(copyOn({ ...moved, ...other }, journal, code)).toBeDefined();
    expect(copyOn({ ...moved, ...other }, journal, 'any')).toBeUndefined();
  }
});

test("ignores the record of the disk's former node", () => {
  const clone = { ...original, ...newId, ...newName };
  expect(findCopiedDisk(journalAfter({}), 'web-2' as Identity, clone, undefined)).toBeUndefined();
});

test('compares only the marks that an older agent has recorded', () => {
  const older: Journal = { created: [], has_activated: true, machine_id: 'a' };
  expect(copyOn({ ...newId, ...newName, ...newUuid }, older)).toBeUndefined();
  const interrupted = { ...older, names_before: { machine: `a ${uuid}`, names: ['server', ''] } };
  expect(copyOn(newName, interrupted)).toBeUndefined();
  expect(copyOn({ ...newId, ...newName }, interrupted)).toBeDefined();
  expect(copyOn({ ...newId, ...newUuid }, interrupted)).toBeDefined();
});
