// Formats the summary that the personas test prints.

import type { AppliedDisruption } from './disruption-runner.ts';
import type { Memory } from './footprint-monitor.ts';
import type { History } from './history.ts';
import { type Reconfigurations, reconfigurationCauses } from './reconfigurations.ts';
import { format, type Table } from './result-table.ts';

export interface Findings {
  readonly table: Table;
  readonly history: History;
  /** One entry for each machine that must be confirmed. */
  readonly reconfigurations: readonly Reconfigurations[];
  readonly disruptions: readonly AppliedDisruption[];
  readonly memory: readonly Memory[];
  /** The number of random fault sets that were used. */
  readonly faultSets: number;
}

export function summaryOf({
  table,
  history,
  reconfigurations,
  disruptions,
  memory,
  faultSets,
}: Findings): string {
  const all = reconfigurations.flatMap((each) => each.causes);
  const logged = [...history.identities].map((identity) => history.of(identity));
  const injectedFaults = logged.flatMap((each) => each.injectedFaults);
  const runs = logged.flatMap((each) => each.runs);
  return [
    '',
    format(table),
    `disruptions: ${listOf(disruptions.map((each) => [each.kind, each.service].join(' ').trim().toLowerCase()))}`,
    `faults: ${injectedFaults.length} injected from ${faultSets} fault sets: ${listOf(injectedFaults.map(({ fault }) => fault))}`,
    `runs: ${listOf(runs.map(({ outcome, reason }) => `${outcome} ${reason}`.trim()))}`,
    `reconfigured: ${all.length} times (${countsOf(reconfigurationCauses, all)})`,
    ...memory.map(
      ({ service, pid, first, peak, last, young, minHeap }) =>
        `memory of ${service} ${pid}: ${mib(first)} first, ${mib(peak)} peak, ${mib(last)} last (${mib(young)} young)` +
        (minHeap === undefined ? '' : `, minimum heap ${mib(minHeap)}`),
    ),
    '',
  ].join('\n');
}

function mib(value: number): string {
  return `${Math.round(value)} MiB`;
}

/** Lists each distinct text with its count, most frequent first. */
function listOf(texts: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts]
    .sort((one, other) => other[1] - one[1])
    .map(([text, count]) => `${count} ${text}`)
    .join(', ');
}

function countsOf(known: readonly string[], found: readonly string[]): string {
  return known.map((each) => `${found.filter((one) => one === each).length} ${each}`).join(', ');
}
