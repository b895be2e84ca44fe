// Streams the content of a restored store from the backup and the stores that it replaces. It keeps only the retired
// names and the entries of the merged spaces in memory.

import { tryParseJson } from '../../../shared/json.ts';
import { type KeyedRow, newRow } from '../state/store/keyed-rows.ts';
import { siteSpace } from '../state/store/keyed-store.ts';
import type { Progress, StoreBatch, StoreReader } from '../state/store/transfer.ts';
import type { NameChange, Restore } from './rules.ts';
import { ruleOf, siteRules } from './spaces.ts';

/** The part of a replaced store that can outlast a restore. */
interface Survivors {
  /** The time at which each name's retirement last began or ended. */
  readonly retirements: Map<string, number>;
  /** By {@link idOf}. */
  readonly mergedRows: Map<string, KeyedRow>;
}

/**
 * Applies the rule of each space. The caller gives the event log a new ID.
 *
 * @param replaced is empty on a new host
 */
export async function* mergeForRestore(
  backup: StoreReader,
  replaced: readonly StoreReader[],
  restore: Pick<Restore, 'id' | 'at'>,
  progress: Progress,
): AsyncGenerator<StoreBatch> {
  let merged = backup;
  for (const store of replaced) merged = await mergeStores(merged, store, progress);
  const isReset = (row: KeyedRow) => ruleOf(row).kind === 'RESET';
  const dropped: KeyedRow[] = [];
  for await (const { rows = [], ...rest } of merged(progress.step('Loading the store'))) {
    dropped.push(...rows.filter(isReset));
    yield { ...rest, rows: rows.filter((row) => !isReset(row)) };
  }
  const valuesOf = (key: string) =>
    dropped.filter((row) => row.key === key).map(({ value }) => tryParseJson(value));
  yield { rows: resetRows({ ...restore, valuesOf }) };
}

/** Returns the backup with the entries and records of `replaced` that outlast a restore. */
export async function mergeStores(
  backup: StoreReader,
  replaced: StoreReader,
  progress: Progress,
): Promise<StoreReader> {
  const { retirements, mergedRows } = await findSurvivors(
    replaced(progress.step('Reading the replaced store')),
  );
  if (retirements.size > 0) await dropSuperseded(retirements, backup(progress.step('Comparing retirements')));
  const isTaken = (row: KeyedRow) => ruleOf(row).kind === 'FOLLOWS_NAME' && retirements.has(row.key);
  return async function* (report) {
    const ofBackup = new Map<string, KeyedRow>();
    for await (const { rows = [], records = [], ...rest } of backup(report)) {
      const kept: KeyedRow[] = [];
      for (const row of rows) {
        if (mergedRows.has(idOf(row))) ofBackup.set(idOf(row), row);
        else if (!isTaken(row)) kept.push(row);
      }
      yield { ...rest, rows: kept, records: records.filter(({ identity }) => !retirements.has(identity)) };
    }
    yield { rows: [...mergedRows].flatMap(([id, row]) => mergeRow(ofBackup.get(id), row) ?? []) };
    if (retirements.size === 0) return;
    for await (const { rows = [], records = [] } of replaced(progress.step('Keeping later retirements')))
      yield {
        rows: rows.filter(isTaken),
        records: records.filter(({ identity }) => retirements.has(identity)),
      };
  };
}

async function findSurvivors(replaced: AsyncIterable<StoreBatch>): Promise<Survivors> {
  const retirements = new Map<string, number>();
  const mergedRows = new Map<string, KeyedRow>();
  for await (const batch of replaced) {
    for (const row of batch.rows ?? []) if (ruleOf(row).kind === 'MERGED') mergedRows.set(idOf(row), row);
    for (const [name, { at, concernsRetirement }] of changesIn(batch))
      if (concernsRetirement) retirements.set(name, Math.max(at, retirements.get(name) ?? 0));
  }
  return { retirements, mergedRows };
}

/** Deletes the names that the backup has changed at the same time or later. */
async function dropSuperseded(
  retirements: Map<string, number>,
  backup: AsyncIterable<StoreBatch>,
): Promise<void> {
  for await (const batch of backup) {
    for (const [name, { at }] of changesIn(batch))
      if (at >= (retirements.get(name) ?? 0)) retirements.delete(name);
  }
}

function* changesIn({ rows = [], records = [] }: StoreBatch): Generator<[name: string, NameChange]> {
  for (const { identity, retiredAt } of records)
    if (retiredAt !== undefined) yield [identity, { at: retiredAt, concernsRetirement: true }];
  for (const row of rows) {
    const rule = ruleOf(row);
    const change = rule.kind === 'FOLLOWS_NAME' ? rule.changeOf(row.value) : undefined;
    if (change !== undefined) yield [row.key, change];
  }
}

function mergeRow(backup: KeyedRow | undefined, replaced: KeyedRow): KeyedRow | undefined {
  const rule = ruleOf(replaced);
  const value = rule.kind === 'MERGED' ? rule.merge(backup?.value, replaced.value) : undefined;
  return value === undefined ? backup : newRow(replaced.space, replaced.key, value, { ifVersion: null });
}

function idOf({ space, key }: KeyedRow): string {
  return `${space}\0${key}`;
}

function resetRows(restore: Restore): KeyedRow[] {
  return Object.entries(siteRules).flatMap(([key, rule]) =>
    rule.kind === 'RESET' ? newRow(siteSpace, key, rule.valueFor(restore), { ifVersion: null }) : [],
  );
}
