// Sets aside the entries that the checks of a backup read while the store streams past, so that it is parsed only once.

import {
  inspectedSpaces,
  type KeyedRow,
  type ReadSpace,
  toEntry,
} from '../../../services/provisioner/offline/inspected-entries.ts';
import { LineSplitter } from '../../../shared/files/chunks.ts';
import type { Spool } from '../../files/spool.ts';

const spaces: readonly string[] = inspectedSpaces;

/** Each line in the spool has the name of a space, a blank and a row in JSON. */
export class StoreExcerpt {
  readonly #spool: Spool;

  constructor(spool: Spool) {
    this.#spool = spool;
  }

  /** Drops the rows of a source that has failed. */
  discard(): void {
    this.#spool.discardPart();
  }

  add(rows: readonly KeyedRow[]): void {
    const kept = rows.filter(({ space }) => spaces.includes(space));
    if (kept.length === 0) return;
    this.#spool.append(Buffer.from(kept.map((row) => `${row.space} ${JSON.stringify(row)}\n`).join('')));
  }

  finish(): ReadSpace {
    const { read } = this.#spool.endPart();
    return async function* (space) {
      const prefix = `${space} `;
      const splitter = new LineSplitter();
      for await (const chunk of read()) {
        const lines = splitter
          .push(chunk)
          .filter((line) => line.toString('utf8', 0, prefix.length) === prefix);
        for (const line of lines) yield toEntry(JSON.parse(line.toString('utf8', prefix.length)));
      }
    };
  }
}
