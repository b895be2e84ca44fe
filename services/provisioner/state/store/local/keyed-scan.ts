// Streams the current entries and counters of keyed.journal.

import { join } from 'node:path';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { KeyedRow } from '../keyed-rows.ts';
import { callersSpace } from '../keyed-store.ts';
import type { ReportBytes, StoreBatch } from '../transfer.ts';
import { DigestTable } from './digest-table.ts';
import { type Marks, noMark } from './high-water-mark.ts';
import { parseLine, readLines } from './journal-lines.ts';
import { JournalScan } from './journal-scan.ts';
import { checkEnd, checkLine, type Entry, fileName, readError } from './keyed-journal.ts';

interface IndexOptions {
  readonly log: Pick<Logger, 'warn'>;
  /** Skips damaged lines, instead of failing. */
  readonly salvages: boolean;
}

type EntryId = Pick<KeyedRow, 'space' | 'key'>;

/** Maps each entry to the number of its latest line. A Map would need too much memory for a large store. */
class LatestLines {
  /** The table cannot remove a row, so a deleted entry has line 0, which does not exist. */
  readonly #table = new DigestTable(1);

  set({ space, key }: EntryId, line: number): void {
    this.#table.row(`${space}\0${key}`)[0] = line;
  }

  delete(entry: EntryId): void {
    this.set(entry, 0);
  }

  *values(): Generator<number> {
    for (const line of this.#table.firstValues()) if (line !== 0) yield line;
  }
}

export class KeyedScan extends JournalScan<Entry> {
  readonly #counters = new Map<string, number>();

  constructor(dataDir: string, marks?: Marks) {
    super(join(dataDir, fileName), marks?.of(fileName) ?? noMark);
  }

  /** Finds the last line of each entry. @throws StartError */
  async index({ log, salvages }: IndexOptions, report: ReportBytes): Promise<void> {
    const latestLines = new LatestLines();
    const visit = (change: Entry | undefined, line: number) => {
      if (!salvages) checkLine(this.path, change, line);
      if (change === undefined || 'format' in change) return;
      const { entry, counter } = change;
      if (counter?.used === 0) this.#counters.delete(counter.key);
      else if (counter !== undefined) this.#counters.set(counter.key, counter.used);
      if (entry === undefined) return;
      if ('value' in entry) latestLines.set(entry, line);
      else latestLines.delete(entry);
    };
    await this.read(visit, report).catch((error: unknown) => {
      throw readError(this.path, error);
    });
    if (!salvages) checkEnd(this, log);
    this.select(latestLines.values());
  }

  async *batches(report: ReportBytes): AsyncGenerator<StoreBatch> {
    for await (const changes of this.selected<{ readonly entry: KeyedRow }>(report))
      yield { rows: changes.map(({ entry }) => entry) };
    yield { counters: [...this.#counters].map(([key, used]) => ({ key, used })) };
  }
}

/** Returns true if the journal is damaged, or has any entry or counter apart from the provisioner's callers. */
export async function hasKeyedData(dataDir: string): Promise<boolean> {
  const scan = new KeyedScan(dataDir);
  const ignore = () => {};
  try {
    await scan.index({ log: { warn: ignore }, salvages: false }, ignore);
    for await (const { rows = [], counters = [] } of scan.batches(ignore))
      if (counters.length > 0 || rows.some(({ space }) => space !== callersSpace)) return true;
    return false;
  } catch {
    return true;
  } finally {
    await scan.close();
  }
}

/** Returns true if an intact line of the journal gives the entry this value. */
export async function hasWritten(
  dataDir: string,
  { space, key, value }: Omit<KeyedRow, 'version'>,
): Promise<boolean> {
  const text = JSON.stringify(value);
  for await (const lines of readLines(join(dataDir, fileName))) {
    for (const line of lines.filter((each) => each.includes(text))) {
      const { entry } = (parseLine(line) ?? {}) as { readonly entry?: KeyedRow };
      if (entry?.space === space && entry.key === key && entry.value === value) return true;
    }
  }
  return false;
}
