// Tabulates the machines by persona and result. Each machine is in the first column that applies:
//
//   CONFIRMED          Its disk and the provisioner's log both show a confirmed run.
//   KEY_MISMATCH       Its name is bound to its clone's key.
//   PROVISION_LOOP     The provisioner reported a provisioning loop.
//   a failure reason   Its most frequent reason, including CONFIRMATION_MISSED; the last one wins a tie.
//                      UNREACHABLE counts only if there is no other, because a swarm kill causes it for all.
//   NOTHING            None of these apply.

import { type PersonaName, personaNames } from '../../../services/mock-node/personas/persona.ts';
import type { History } from './history.ts';
import type { Machine } from './machine.ts';

export function columnOf(machine: Machine, history: History): string {
  const logged = history.of(machine.identity);
  const { confirmed, runId } = machine.disk;
  if (confirmed && logged.confirmations.has(runId)) return 'CONFIRMED';
  if (logged.isKeyRefused) return 'KEY_MISMATCH';
  if (logged.loops > 0) return 'PROVISION_LOOP';
  const { UNREACHABLE: unreachable, ...others } = Object.fromEntries(logged.reasons);
  const [mostFrequent] = Object.entries(others).reduce<readonly [string, number]>(
    (best, each) => (each[1] >= best[1] ? each : best),
    [unreachable === undefined ? 'NOTHING' : 'UNREACHABLE', 0],
  );
  return mostFrequent;
}

/** The number of machines for each persona and column. */
export type Table = ReadonlyMap<PersonaName, ReadonlyMap<string, number>>;

export function tableOf(machines: readonly Machine[], history: History): Table {
  const table = new Map<PersonaName, Map<string, number>>();
  for (const machine of machines) {
    const row = table.get(machine.persona.name) ?? new Map<string, number>();
    table.set(machine.persona.name, row);
    const column = columnOf(machine, history);
    row.set(column, (row.get(column) ?? 0) + 1);
  }
  return table;
}

/** Returns the total number of machines. */
export function sumOf(table: Table): number {
  return [...table.values()].flatMap((row) => [...row.values()]).reduce((sum, count) => sum + count, 0);
}

/** Formats the table with row and column totals. */
export function format(table: Table): string {
  const named = ['CONFIRMED', 'PROVISION_LOOP', 'NODE_CONFLICT', 'UNREACHABLE', 'CONFIRMATION_MISSED'];
  const found = new Set([...table.values()].flatMap((row) => [...row.keys()]));
  const columns = [...named, ...[...found].filter((column) => !named.includes(column)).sort()];
  const rows = personaNames.flatMap((name) => {
    const row = table.get(name);
    return row === undefined ? [] : [{ name: name as string, row }];
  });
  const total = new Map(columns.map((column) => [column, totalOf(rows, column)]));
  const lines = [
    ['persona', ...columns, 'all'],
    ...[...rows, { name: 'all', row: total }].map(({ name, row }) => [
      name,
      ...columns.map((column) => String(row.get(column) ?? 0)),
      String([...row.values()].reduce((sum, count) => sum + count, 0)),
    ]),
  ];
  const width = (at: number) => Math.max(...lines.map((line) => line[at]?.length ?? 0));
  return lines
    .map((line) => line.map((cell, at) => (at === 0 ? cell.padEnd(width(0)) : cell.padStart(width(at)))))
    .map((cells) => `${cells.join('  ')}\n`)
    .join('');
}

function totalOf(rows: readonly { readonly row: ReadonlyMap<string, number> }[], column: string): number {
  return rows.reduce((sum, { row }) => sum + (row.get(column) ?? 0), 0);
}
