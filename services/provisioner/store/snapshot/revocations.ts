// Carries the retirements, the revoked operators and the CA approval of a store over to the snapshot that replaces it.

import { tryParseJson } from '../../../../shared/json.js';
import { bindingSpaces } from '../../model/binding.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { KeyedRow } from '../keyed-rows.js';

export interface Entries {
  readonly rows: readonly KeyedRow[];
  readonly records: readonly NodeRecord[];
}

const revokedOperators = 'revoked-operators';
/** The spaces whose keys are names, and which a retirement or its end affects. */
const nameSpaces = [...Object.values(bindingSpaces), 'deliveries'];

/** Returns the revoked operators, the CA approval, and everything about the names that are or were retired. */
export function revocationsIn(store: Entries): Entries {
  const names = changeTimes(store, 'RETIREMENTS');
  return select(
    store,
    (name) => names.has(name),
    (row) => row.space === revokedOperators || approvedAt(row) > 0,
  );
}

/** Takes a name from `revocations` if it was retired or forgotten after the snapshot's last change to it. */
export function withRevocations(snapshot: Entries, revocations: Entries): Entries {
  const [ours, theirs] = [changeTimes(snapshot, 'ALL'), changeTimes(revocations, 'RETIREMENTS')];
  const isNewer = (name: string) => (theirs.get(name) ?? -1) > (ours.get(name) ?? -1);
  const kept = select(
    snapshot,
    (name) => !isNewer(name),
    () => true,
  );
  const added = select(revocations, isNewer, () => true);
  // If both sides have a row, the snapshot's wins, unless the other is a later CA approval.
  const all = [...added.rows, ...kept.rows].sort((a, b) => approvedAt(a) - approvedAt(b));
  const rows = new Map(all.map((row) => [`${row.space}\0${row.key}`, row]));
  return { rows: [...rows.values()], records: [...kept.records, ...added.records] };
}

function select(
  { rows, records }: Entries,
  wantsName: (name: string) => boolean,
  wantsOther: (row: KeyedRow) => boolean,
): Entries {
  return {
    rows: rows.filter((row) => (nameSpaces.includes(row.space) ? wantsName(row.key) : wantsOther(row))),
    records: records.filter(({ identity }) => wantsName(identity)),
  };
}

/** Returns the time of each name's latest change. */
function changeTimes({ rows, records }: Entries, changes: 'RETIREMENTS' | 'ALL'): Map<string, number> {
  const times = new Map<string, number>();
  for (const { identity, retiredAt } of records) if (retiredAt !== undefined) times.set(identity, retiredAt);
  for (const { space, key, value } of rows) {
    if (space !== bindingSpaces.bindings && space !== bindingSpaces.tombstones) continue;
    const { changedAt = 0, retired } = Object(tryParseJson(value));
    if (changes === 'ALL' || retired !== undefined || space === bindingSpaces.tombstones)
      times.set(key, Math.max(changedAt, times.get(key) ?? 0));
  }
  return times;
}

/** Returns the time of the latest approval of a CA, or 0 for any other row. */
function approvedAt({ space, key, value }: KeyedRow): number {
  if (space !== 'site' || key !== 'approved-cas') return 0;
  return Math.max(
    0,
    ...Object.values(Object(tryParseJson(value))).map((each) => Number(Object(each).since) || 0),
  );
}
