// Streams records out of and into nodes.journal. A scan gives the same records as ./record-journal.ts does in memory.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { NodeRecord } from '../../../model/node-record.ts';
import type { LoadedRecords, LogPosition } from '../node-record-store.ts';
import type { Activity } from '../record-activity.ts';
import type { ReportBytes, StoreBatch } from '../transfer.ts';
import { DigestTable } from './digest-table.ts';
import { type Marks, noMark } from './high-water-mark.ts';
import { extendJournal } from './journal-file.ts';
import { JournalScan } from './journal-scan.ts';
import {
  checkFormat,
  type Entry,
  entriesOf,
  fileName,
  readError,
  warnOfDamage,
  withLastActivity,
} from './record-lines.ts';

const noActivity = [Number.NaN, Number.NaN, Number.NaN, Number.NaN] as const satisfies Activity;

/** Adds to a journal that `createRecordJournal` has begun, without syncing it. */
export function extendRecordJournal(dataDir: string, contents: LoadedRecords): Promise<void> {
  return extendJournal(join(dataDir, fileName), entriesOf(contents));
}

export class RecordScan extends JournalScan<Entry> {
  /** Empty if the file is damaged, so that the whole event log is replayed. */
  readonly positions = new Map<number, LogPosition>();
  /** Each record's line, and then the last activity after it, with NaN for a missing value. */
  readonly #index = new DigestTable(1 + noActivity.length);
  #damaged = 0;

  constructor(dataDir: string, marks?: Marks) {
    super(join(dataDir, fileName), marks?.of(fileName) ?? noMark);
  }

  /** Finds the last intact line of each record. @throws StartError if the file cannot be read or has a later format */
  async index(log: Pick<Logger, 'warn'>, report: ReportBytes): Promise<void> {
    const { path } = this;
    try {
      await this.read((entry, line) => this.#visit(entry, line), report);
    } catch (cause) {
      throw readError(path, cause);
    }
    this.select(this.#index.firstValues());
    if (this.lines === 0 && existsSync(path)) this.#damaged += 1;
    if (this.#damaged === 0) return;
    this.positions.clear();
    warnOfDamage(log, path, this.#damaged);
  }

  async *batches(report: ReportBytes): AsyncGenerator<StoreBatch> {
    for await (const entries of this.selected<{ readonly record: NodeRecord }>(report))
      yield { records: entries.map(({ record }) => this.#withLastActivity(record)) };
  }

  #visit(entry: Entry | undefined, line: number): void {
    if (entry === undefined) {
      this.#damaged += 1;
    } else if ('record' in entry) {
      this.#index.row(entry.record.identity).set([line, ...noActivity]);
    } else if ('activity' in entry) {
      for (const [identity, activity] of entry.activity) {
        const values = activity.map((value) => value ?? Number.NaN);
        this.#index.row(identity).set(values, 1);
      }
    } else if ('deleted' in entry) {
      this.#index.row(entry.deleted)[0] = 0;
    } else if ('position' in entry) {
      for (const partition of entry.partitions) this.positions.set(partition, entry.position);
    } else {
      checkFormat(this.path, entry.format);
    }
  }

  #withLastActivity(record: NodeRecord): NodeRecord {
    const values = [...this.#index.row(record.identity)].map((value) => (Number.isNaN(value) ? null : value));
    const [, updatedAt = null, checkInAt = null, intervalMs = null, silenceMs = null] = values;
    if (updatedAt === null) return record;
    return withLastActivity(record, [updatedAt, checkInAt, intervalMs, silenceMs], this.#damaged);
  }
}
