// Finds the cells of a data file that differ from a value only in case.

import type { DataTable } from './data-table.ts';

/** The line of the first row with each spelling. */
type Spellings = Map<string, number>;

/** Each method returns the line of a row, or undefined if there is none. */
export class CaseVariants {
  readonly #table: DataTable | undefined;
  /** By column, and by the cell in lower case. */
  readonly #indexes = new Map<string, Map<string, Spellings>>();
  readonly #betweenColumns = new Map<string, number | undefined>();

  constructor(table: DataTable | undefined) {
    this.#table = table;
  }

  /** Finds a cell of `column` that differs from `text` only in case. */
  ofText(column: string, text: string): number | undefined {
    for (const [cell, line] of this.#indexOf(column).get(text.toLowerCase()) ?? [])
      if (cell !== text) return line;
    return undefined;
  }

  /** Finds a cell of `column` that differs from some cell of `other` only in case. */
  ofColumn(column: string, other: string): number | undefined {
    const key = JSON.stringify([column, other]);
    return this.#betweenColumns.getOrInsertComputed(key, () => this.#search(column, other));
  }

  #search(column: string, other: string): number | undefined {
    for (const spellings of this.#indexOf(other).values()) {
      for (const text of spellings.keys()) {
        const line = this.ofText(column, text);
        if (line !== undefined) return line;
      }
    }
    return undefined;
  }

  #indexOf(column: string): Map<string, Spellings> {
    const known = this.#indexes.get(column);
    if (known !== undefined) return known;
    const index = new Map<string, Spellings>();
    const at = this.#table?.columns.indexOf(column) ?? -1;
    for (const { line, cells } of this.#table?.rows.values() ?? []) {
      const cell = cells[at] ?? '';
      const spellings = index.getOrInsertComputed(cell.toLowerCase(), () => new Map());
      if (!spellings.has(cell)) spellings.set(cell, line);
    }
    this.#indexes.set(column, index);
    return index;
  }
}
