// Computes the entries and records of a restored store from the backup and the stores that it replaces. It does no I/O.

import { type KeyedRow, newRow } from '../store/keyed-rows.js';
import { siteSpace } from '../store/keyed-store.js';
import type { Entries } from '../store/snapshot/format.js';
import type { NameChange } from './rules.js';
import { ruleOf, siteRules } from './spaces.js';

/**
 * Applies the rule of each space. The caller adds the backup's counters, and gives the event log a new ID.
 *
 * @param replaced whole stores, or their {@link survivorsOf}. It is empty on a new host.
 */
export function mergeForRestore(backup: Entries, replaced: readonly Entries[], restoreId: string): Entries {
  const { rows, records } = replaced.reduce(mergeStores, backup);
  const kept = rows.filter((row) => ruleOf(row).kind !== 'RESET');
  return { rows: [...kept, ...resetRows(restoreId)], records };
}

/** Returns the part of a store that can outlast a restore. */
export function survivorsOf(store: Entries): Entries {
  const retirements = retirementTimes(store);
  const { rows, records } = entriesOfNames(store, (name) => retirements.has(name));
  const mergedRows = store.rows.filter((row) => ruleOf(row).kind === 'MERGED');
  return { rows: [...rows, ...mergedRows], records };
}

function mergeStores(backup: Entries, replaced: Entries): Entries {
  const backupTimes = latestTimes(backup, () => true);
  const replacedTimes = retirementTimes(replaced);
  const isNewer = (name: string) => (replacedTimes.get(name) ?? -1) > (backupTimes.get(name) ?? -1);
  const kept = entriesOfNames(backup, (name) => !isNewer(name));
  const taken = entriesOfNames(replaced, isNewer);
  return {
    rows: [...kept.rows, ...taken.rows, ...mergeOtherRows(backup.rows, replaced.rows)],
    records: [...kept.records, ...taken.records],
  };
}

/** Returns the rows that do not follow a name. */
function mergeOtherRows(backup: readonly KeyedRow[], replaced: readonly KeyedRow[]): KeyedRow[] {
  const idOf = ({ space, key }: KeyedRow) => `${space}\0${key}`;
  const others = backup.filter((row) => ruleOf(row).kind !== 'FOLLOWS_NAME');
  const rows = new Map(others.map((row) => [idOf(row), row]));
  for (const row of replaced) {
    const rule = ruleOf(row);
    if (rule.kind !== 'MERGED') continue;
    const value = rule.merge(rows.get(idOf(row))?.value, row.value);
    if (value !== undefined) rows.set(idOf(row), newRow(row.space, row.key, value, { ifVersion: null }));
  }
  return [...rows.values()];
}

function resetRows(restoreId: string): KeyedRow[] {
  return Object.entries(siteRules).flatMap(([key, rule]) =>
    rule.kind === 'RESET' ? newRow(siteSpace, key, rule.valueFor(restoreId), { ifVersion: null }) : [],
  );
}

function entriesOfNames({ rows, records }: Entries, isWanted: (name: string) => boolean): Entries {
  return {
    rows: rows.filter((row) => ruleOf(row).kind === 'FOLLOWS_NAME' && isWanted(row.key)),
    records: records.filter(({ identity }) => isWanted(identity)),
  };
}

function retirementTimes(store: Entries): Map<string, number> {
  return latestTimes(store, (change) => change.concernsRetirement);
}

/** Returns the time of each name's latest change that counts. A record's retirement always does. */
function latestTimes(
  { rows, records }: Entries,
  counts: (change: NameChange) => boolean,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const { identity, retiredAt } of records) if (retiredAt !== undefined) times.set(identity, retiredAt);
  for (const row of rows) {
    const rule = ruleOf(row);
    if (rule.kind !== 'FOLLOWS_NAME') continue;
    const change = rule.changeOf(row.value);
    if (change !== undefined && counts(change))
      times.set(row.key, Math.max(change.at, times.get(row.key) ?? 0));
  }
  return times;
}
