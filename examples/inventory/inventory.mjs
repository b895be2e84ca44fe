// @ts-check
// Holds the nodes in memory, and saves them in one file together with their position in the event log. With a database,
// write both in one transaction instead.

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';

/** @import { NodeSummary, Position } from 'slipway' */
/** @typedef {{ identity: string } & Omit<NodeSummary, 'deleted' | 'revision'>} Entry */

/** A crash loses at most this much, and the next start reads those events again. */
const saveDelayMs = 1_000;

export class Inventory {
  /** @type {Position | undefined} Undefined until the first snapshot. */
  position;
  /** @type {Map<string, Entry>} */
  #entries = new Map();
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #file;

  /** @param {string} file */
  constructor(file) {
    this.#file = file;
    if (!existsSync(file)) return;
    try {
      const { nodes, position } = JSON.parse(readFileSync(file, 'utf8'));
      this.replace(nodes, position);
    } catch (cause) {
      throw new Error(`cannot read ${file}; delete it to start from a snapshot: ${cause}`, { cause });
    }
  }

  /** @returns {Entry[]} the nodes, ordered by identity */
  list() {
    return [...this.#entries.values()].sort((one, other) => (one.identity < other.identity ? -1 : 1));
  }

  /**
   * @param {Entry[]} entries
   * @param {Position} position
   */
  replace(entries, position) {
    this.#entries = new Map(entries.map((entry) => [entry.identity, entry]));
    this.advance(position);
  }

  /** @param {Entry} entry */
  set(entry) {
    this.#entries.set(entry.identity, entry);
  }

  /** @param {string} identity */
  delete(identity) {
    this.#entries.delete(identity);
  }

  /** @param {Position} position that of the last event which the entries reflect */
  advance(position) {
    this.position = position;
    this.#timer ??= setTimeout(() => this.#save(), saveDelayMs);
  }

  #save() {
    this.#timer = undefined;
    const text = JSON.stringify({ position: this.position, nodes: [...this.#entries.values()] });
    writeFileSync(`${this.#file}.new`, text, { flush: true });
    renameSync(`${this.#file}.new`, this.#file);
  }
}
