// Adds to a summary of nodes the counts that only the metrics and ListNodeProblems need.

import type { NodeRecord } from '../../model/node-record.ts';
import type { Diagnose, NodeDiagnosis } from '../diagnosis/diagnose.ts';
import { driftOf, problemReasons } from '../diagnosis/problems.ts';
import { type Cell, mergeSummaries, type Summary, summarise } from './summary.ts';

export interface Tally {
  readonly summary: Summary;
  readonly conditions: ReadonlyMap<string, number>;
  /** The nodes that check in and are not current, by reason. */
  readonly drift: ReadonlyMap<string, number>;
  /** The confirmed nodes with a problem, in ascending order. Several lists can have the same reason. */
  readonly problems: readonly { readonly reason: string; readonly identities: readonly string[] }[];
  /** In Unix milliseconds, and possibly in the past. Infinity if no node has credentials. */
  readonly firstExpiryAt: number;
}

/** Diagnoses each record once. @param now Unix milliseconds */
export function tally(records: readonly NodeRecord[], diagnose: Diagnose, now: number): Tally {
  const conditions = new Map<string, number>();
  const drift = new Map<string, number>();
  const problems = new Map<string, string[]>();
  let firstExpiryAt = Infinity;
  const diagnoseAndCount = (record: NodeRecord): NodeDiagnosis => {
    const { identity, state, credentialExpiresAt = Infinity } = record;
    const diagnosis = diagnose(record);
    const { findings, condition } = diagnosis;
    add(conditions, condition?.condition, 1);
    // Retired nodes have this state too.
    if (state !== 'SHUT_DOWN') firstExpiryAt = Math.min(firstExpiryAt, credentialExpiresAt);
    if (findings.length === 0) return diagnosis;
    if (!findings.some(({ code }) => code === 'NOT_CHECKING_IN')) add(drift, driftOf(findings), 1);
    if (state !== 'CONFIRMED') return diagnosis;
    for (const reason of problemReasons(findings)) problems.getOrInsert(reason, []).push(identity);
    return diagnosis;
  };
  const summary = summarise(records, diagnoseAndCount, now);
  const lists = [...problems].map(([reason, identities]) => ({ reason, identities: identities.sort() }));
  return { summary, conditions, drift, problems: lists, firstExpiryAt };
}

export function mergeTallies(tallies: readonly Tally[]): Tally {
  const summary = mergeSummaries(tallies.map((each) => each.summary));
  return {
    summary: { ...summary, cells: mergeCells(summary.cells) },
    conditions: sumByKey(tallies.flatMap(({ conditions }) => [...conditions])),
    drift: sumByKey(tallies.flatMap(({ drift }) => [...drift])),
    problems: tallies.flatMap(({ problems }) => problems),
    firstExpiryAt: tallies.reduce((first, each) => Math.min(first, each.firstExpiryAt), Infinity),
  };
}

export function sumByKey(entries: readonly (readonly [string, number])[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const [key, count] of entries) add(sums, key, count);
  return sums;
}

function add(sums: Map<string, number>, key: string | undefined, count: number): void {
  if (key !== undefined) sums.set(key, (sums.get(key) ?? 0) + count);
}

function mergeCells(cells: readonly Cell[]): Cell[] {
  const merged = new Map<string, Cell>();
  for (const cell of cells) {
    const key = `${cell.state} ${cell.reason} ${cell.health} ${cell.profile}`;
    merged.set(key, { ...cell, count: cell.count + (merged.get(key)?.count ?? 0) });
  }
  return [...merged.values()];
}
