// Preloads instruments.js into the processes of a site, and reads its counts.

import { once } from 'node:events';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { rounded } from '../statistics.ts';

export type Figures = Record<string, number>;

interface Reading {
  readonly counts: Figures;
  readonly routineNodes: number;
}

/**
 * Instruments the processes that start from now on.
 *
 * @param scope `nodes` leaves the services alone, so that counting adds nothing to their CPU time
 * @param speed the factor by which the nodes' monotonic clock runs faster
 */
export function enableInstruments(scope: 'all' | 'nodes', speed = 1): void {
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import ${new URL('instruments.js', import.meta.url)}`;
  process.env.BENCH_SCOPE = scope;
  process.env.BENCH_SPEED = String(speed);
}

/** Reads a process's counts, and optionally advances its wall clock. */
export async function callInstruments(pid: number, { advanceClockMs = 0 } = {}): Promise<Reading> {
  const request = get({
    socketPath: join(tmpdir(), `${pid}.sock`),
    path: `/${advanceClockMs}`,
    agent: false,
  });
  const [response] = await once(request, 'response');
  return (await json(response)) as Reading;
}

/** Adds up the counts of the processes. */
export async function totalCounts(pids: readonly number[]): Promise<Figures> {
  const totals: Figures = {};
  for (const pid of pids)
    for (const [name, count] of Object.entries((await callInstruments(pid)).counts))
      totals[name] = (totals[name] ?? 0) + count;
  return totals;
}

/** Divides the growth of each figure among the nodes, and sorts the figures by name. */
export function perNode(totals: Figures, nodes: number, start: Figures = {}): Figures {
  const sorted = Object.entries(totals).sort(([left], [right]) => left.localeCompare(right));
  return Object.fromEntries(
    sorted.map(([name, total]) => [name, rounded((total - (start[name] ?? 0)) / nodes)]),
  );
}
