// Carries the retirements and the revoked operators of a store over to the snapshot that replaces it.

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

/** Returns the revoked operators, and everything about the names that are or were retired. */
export function revocationsIn(store: Entries): Entries {
  const names = changeTimes(store, 'RETIREMENTS');
  return select(
    store,
    (name) => names.has(name),
    (space) => space === revokedOperators,
  );
}

/** For each name in `revocations`, the side that changed it last wins. */
export function withRevocations(snapshot: Entries, revocations: Entries): Entries {
  const [ours, theirs] = [changeTimes(snapshot, 'ALL'), changeTimes(revocations, 'ALL')];
  const isNewer = (name: string) => (theirs.get(name) ?? -1) > (ours.get(name) ?? -1);
  const kept = select(
    snapshot,
    (name) => !isNewer(name),
    () => true,
  );
  const added = select(revocations, isNewer, () => true);
  const rows = new Map([...added.rows, ...kept.rows].map((row) => [`${row.space}\0${row.key}`, row]));
  return { rows: [...rows.values()], records: [...kept.records, ...added.records] };
}

function select(
  { rows, records }: Entries,
  wantsName: (name: string) => boolean,
  wantsOther: (space: string) => boolean,
): Entries {
  return {
    rows: rows.filter(({ space, key }) => (nameSpaces.includes(space) ? wantsName(key) : wantsOther(space))),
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
