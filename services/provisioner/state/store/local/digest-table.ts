// A hash table from strings to a few numbers, outside the JavaScript heap. With the garbage collector's headroom, a Map
// of a million names takes several hundred MiB.

import { hash } from 'node:crypto';

/** A slot starts with 96 bits of the key's SHA-256, as two numbers. The first is 0 in a free slot. */
const digestCells = 2;
const maxLoad = 0.75;

/** Uses open addressing with linear probing. Rows are never removed. */
export class DigestTable {
  readonly #slotCells: number;
  #cells: Float64Array;
  #rows = 0;

  /** @param columns the number of values for each key */
  constructor(columns: number) {
    this.#slotCells = digestCells + columns;
    this.#cells = new Float64Array(1_024 * this.#slotCells);
  }

  /** Returns a writable view of a key's values, which start as zeros. It is valid until the next call. */
  row(key: string): Float64Array {
    if (this.#rows * this.#slotCells > maxLoad * this.#cells.length) this.#grow();
    const digest = hash('sha256', key);
    const high = Number.parseInt(digest.slice(0, 12), 16) + 1;
    const low = Number.parseInt(digest.slice(12, 24), 16);
    const at = this.#find(high, low);
    if (this.#cells[at] === 0) {
      this.#cells.set([high, low], at);
      this.#rows += 1;
    }
    return this.#cells.subarray(at + digestCells, at + this.#slotCells);
  }

  /** Yields the first value of each row, in any order. */
  *firstValues(): Generator<number> {
    for (let at = 0; at < this.#cells.length; at += this.#slotCells)
      if (this.#cells[at] !== 0) yield this.#cells[at + digestCells] ?? 0;
  }

  /** Returns the offset of the digest's slot, or of a free one. */
  #find(high: number, low: number): number {
    const cells = this.#cells;
    let at = (low % (cells.length / this.#slotCells)) * this.#slotCells;
    while (cells[at] !== 0 && (cells[at] !== high || cells[at + 1] !== low))
      at = (at + this.#slotCells) % cells.length;
    return at;
  }

  #grow(): void {
    const old = this.#cells;
    this.#cells = new Float64Array(2 * old.length);
    for (let at = 0; at < old.length; at += this.#slotCells) {
      const slot = old.subarray(at, at + this.#slotCells);
      const [high = 0, low = 0] = slot;
      if (high !== 0) this.#cells.set(slot, this.#find(high, low));
    }
  }
}
