// Streams records out of and into nodes.journal. A scan gives the same records as ./record-journal.ts does in memory.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import { StartError } from '../../../../shared/process/start-error.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { LoadedRecords, LogPosition } from '../node-record-store.js';
import { type Activity, withActivity } from '../record-activity.js';
import type { ReportBytes, StoreBatch } from '../transfer.js';
import { extendJournal } from './journal-file.js';
import { JournalScan } from './journal-scan.js';

type Entry =
  | { readonly format: number }
  | { readonly format: number; readonly activity: readonly (readonly [Identity, Activity])[] }
  | { readonly record: NodeRecord }
  | { readonly deleted: Identity }
  | { readonly position: LogPosition; readonly partitions: readonly number[] };

const fileName = 'nodes.journal';
const format = 1;

/** Adds to a journal that `createRecordJournal` has begun, without syncing it. */
export function extendRecordJournal(dataDir: string, { records, positions }: LoadedRecords): Promise<void> {
  const entries: Entry[] = records.map((record) => ({ record }));
  for (const [partition, position] of positions) entries.push({ position, partitions: [partition] });
  return extendJournal(join(dataDir, fileName), entries);
}

export class RecordScan extends JournalScan<Entry> {
  /** Empty if the file is damaged, so that the whole event log is replayed. */
  readonly positions = new Map<number, LogPosition>();
  /** The last activity after each record. */
  readonly #activities = new Map<Identity, Activity>();
  #damaged = 0;

  constructor(dataDir: string) {
    super(join(dataDir, fileName));
  }

  /** Finds the last intact line of each record. @throws StartError if the file cannot be read or has a later format */
  async index(log: Pick<Logger, 'warn'>, report: ReportBytes): Promise<void> {
    const { path } = this;
    const lines = new Map<Identity, number>();
    try {
      await this.read((entry, line) => this.#visit(entry, line, lines), report);
    } catch (cause) {
      const advice = 'fix the file, or remove it to rebuild the records from the event log';
      throw new StartError(`cannot read the node records in ${path}: ${messageOf(cause)}; ${advice}`, {
        cause,
      });
    }
    this.select(lines.values());
    if (this.lines === 0 && existsSync(path)) this.#damaged += 1;
    if (this.#damaged === 0) return;
    this.positions.clear();
    log.warn(
      { event: 'node_records_damaged', path, lines: this.#damaged },
      'skipped damaged lines of the node records; the records are rebuilt as far as the event log allows',
    );
  }

  async *batches(report: ReportBytes): AsyncGenerator<StoreBatch> {
    for await (const entries of this.selected<{ readonly record: NodeRecord }>(report))
      yield { records: entries.map(({ record }) => this.#withLastActivity(record)) };
  }

  #visit(entry: Entry | undefined, line: number, lines: Map<Identity, number>): void {
    if (entry === undefined) {
      this.#damaged += 1;
    } else if ('record' in entry) {
      lines.set(entry.record.identity, line);
      this.#activities.delete(entry.record.identity);
    } else if ('activity' in entry) {
      for (const [identity, activity] of entry.activity) this.#activities.set(identity, activity);
    } else if ('deleted' in entry) {
      lines.delete(entry.deleted);
    } else if ('position' in entry) {
      for (const partition of entry.partitions) this.positions.set(partition, entry.position);
    } else if (entry.format !== format) {
      throw new Error(`it has format ${entry.format}, which needs a later release of Slipway`);
    }
  }

  #withLastActivity(record: NodeRecord): NodeRecord {
    const activity = this.#activities.get(record.identity);
    if (activity === undefined) return record;
    const current = withActivity(record, activity);
    // The activity may belong to a lost version of the record, and replay skips the events before `updatedAt`.
    return this.#damaged === 0 ? current : { ...current, updatedAt: record.updatedAt };
  }
}
