// Reads the result of each matrix cell from vitest's JSON report, and formats the results as a table.

import * as z from 'zod';
import { cellName, type FaultName, type FaultStep, faults, steps } from './table.ts';

/** A skipped test counts as `missing`. */
type CellResult = 'ok' | 'FAILED' | 'missing';

/** Keyed by cell name. */
type Cells = ReadonlyMap<string, CellResult>;

/** The results in the simulation and with real processes. */
export interface Results {
  readonly matrix: Cells;
  readonly processes: Cells;
}

const reportSchema = z.object({
  testResults: z.array(
    z.object({
      name: z.string(),
      assertionResults: z.array(z.object({ title: z.string(), status: z.string() })),
    }),
  ),
});

/** @param report the output of vitest's JSON reporter */
export function readResults(report: string): Results {
  const { testResults } = reportSchema.parse(JSON.parse(report));
  const inFolder = (folder: string) => {
    const files = testResults.filter(({ name }) => name.includes(`/test/faults/${folder}/`));
    const cells = new Map<string, CellResult>();
    for (const { title, status } of files.flatMap(({ assertionResults }) => assertionResults)) {
      const cell = cellOf(title);
      if (cell === undefined || (status !== 'passed' && status !== 'failed')) continue;
      if (status === 'failed' || !cells.has(cell)) cells.set(cell, status === 'passed' ? 'ok' : 'FAILED');
    }
    return cells;
  };
  return { matrix: inFolder('matrix'), processes: inFolder('processes') };
}

/** Returns the cell name that starts a test's title, or undefined for other tests. */
function cellOf(title: string): string | undefined {
  const [name = ''] = title.split(':');
  return allCells.find((cell) => cell === name);
}

const allCells = steps.flatMap((step) => faults.map((fault) => cellName(step, fault)));

/** Returns the names of the cells that were not run. */
export function missingCells(cells: Cells): string[] {
  return allCells.filter((cell) => !cells.has(cell));
}

/** Formats a table of steps by faults. A real-process result follows the simulated one after a slash. */
export function formatTable({ matrix, processes }: Results): string {
  const shown = (step: FaultStep, fault: FaultName) => {
    const name = cellName(step, fault);
    const real = processes.get(name);
    return [matrix.get(name) ?? 'missing', ...(real === undefined ? [] : [real])].join(' / ');
  };
  const rows = [
    ['', ...faults],
    ...steps.map((step) => [step, ...faults.map((fault) => shown(step, fault))]),
  ];
  const widths = ['', ...faults].map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const lines = rows.map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  '));
  const note = processes.size === 0 ? [] : ['', 'results after a slash are from real processes'];
  return [...lines.map((line) => line.trimEnd()), ...note].join('\n');
}
