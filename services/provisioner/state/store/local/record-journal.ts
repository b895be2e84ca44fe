// Stores node records in data_dir/nodes.journal, an append-only file that is read into memory at startup and
// rewritten when most of it is obsolete.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Semaphore } from '../../../../../shared/async/semaphore.ts';
import type { Identity } from '../../../../../shared/model/identity.ts';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import { addCauses } from '../../../model/message-causes.ts';
import type { LoadedRecords, RecordBatch } from '../node-record-store.ts';
import { type Activity, activityOf } from '../record-activity.ts';
import { type FileMark, noMark } from './high-water-mark.ts';
import { JournalFile } from './journal-file.ts';
import { MemoryRecordStore } from './memory-record-store.ts';
import {
  checkFormat,
  type Entry,
  entriesOf,
  fileName,
  format,
  readError,
  warnOfDamage,
  withLastActivity,
} from './record-lines.ts';

/** The file is rewritten when it has this many lines more than twice the number of records. */
const spareLines = 2_000;
/** This many activities count as one line, because they are about as long as a record. */
const activitiesPerLine = 25;

/**
 * Opens the journal. The caller must hold the lock on data_dir. Damaged lines are skipped, and the positions are then
 * dropped, so that the whole event log is replayed.
 *
 * @throws StartError if the file cannot be read or has a later format
 */
export async function openRecordJournal(
  dataDir: string,
  log: Pick<Logger, 'warn'>,
  mark: FileMark = noMark,
): Promise<RecordJournal> {
  const journal = new RecordJournal(join(dataDir, fileName), mark);
  await journal.read(log);
  return journal;
}

/** Writes a new journal. */
export function createRecordJournal(dataDir: string, contents: LoadedRecords): Promise<void> {
  return new JournalFile<Entry>(join(dataDir, fileName)).rewrite(wholeFile(contents));
}

function wholeFile(contents: LoadedRecords): Entry[] {
  return [{ format }, ...entriesOf(contents)];
}

/** Memory is updated first, so reads stay current while the disk fails. */
export class RecordJournal extends MemoryRecordStore {
  readonly #file: JournalFile<Entry>;
  readonly #mark: FileMark;
  /** Serialises the writes and the repairs. */
  readonly #lock = new Semaphore(1);
  /** Identities whose deletion is not yet in the file. */
  #deleted: Identity[] = [];
  /** How much of the file is activity. */
  #activity = { lines: 0, count: 0 };

  constructor(path: string, mark: FileMark) {
    super();
    this.#file = new JournalFile(path, mark);
    this.#mark = mark;
  }

  async read(log: Pick<Logger, 'warn'>): Promise<void> {
    const { path } = this.#file;
    const activities = new Map<Identity, Activity>();
    let damaged = 0;
    try {
      await this.#file.read((entry) => {
        if (entry === undefined) damaged += 1;
        else this.#apply(entry, activities);
      });
    } catch (cause) {
      throw readError(path, cause);
    }
    // The file is created by a rename, so a crash cannot leave it without a complete line.
    if (this.#file.lines === 0 && existsSync(path)) damaged += 1;
    for (const [identity, activity] of activities) {
      const record = this.records.get(identity);
      if (record === undefined) continue;
      this.records.set(identity, withLastActivity(record, activity, damaged));
    }
    if (damaged > 0 || this.#file.isBehind)
      this.#mark.report(
        'was damaged or had lost writes, so the node records are rebuilt from events and check-ins',
      );
    if (damaged === 0) return;
    this.#file.needsRewrite = true;
    this.positions.clear();
    warnOfDamage(log, path, damaged);
  }

  /** Returns true if the records reflect events that the log lacks. */
  isAheadOf({ logId, last }: { readonly logId: string; readonly last: number }): boolean {
    return this.positions.values().some((position) => position.logId === logId && position.sequence > last);
  }

  /** Writes the file again if it is damaged. Rejects if that fails. */
  repair(): Promise<void> {
    return this.#lock.use(() => this.#file.repair(() => this.#rewrite()));
  }

  override async write(batch: RecordBatch): Promise<void> {
    const { records, touched = [], deleted = [], position, partitions } = batch;
    const entries: Entry[] = records.map((record) => ({ record }));
    const activity: [Identity, Activity][] = [];
    for (const record of touched) {
      if (this.records.has(record.identity)) activity.push([record.identity, activityOf(record)]);
      else entries.push({ record });
    }
    if (activity.length > 0) entries.push({ format, activity });
    // The position comes last. If a crash cuts the batch short, replay restores the remaining records.
    if (partitions.length > 0) entries.push({ position, partitions });
    await super.write(batch);
    this.#deleted = this.#deleted.concat(deleted);
    await this.#persist(entries);
  }

  override async prune(partitions: readonly number[], maxCount: number): Promise<Identity[]> {
    const deleted = await super.prune(partitions, maxCount);
    this.#deleted = this.#deleted.concat(deleted);
    // The caller must learn of the deletions even if the disk fails. The next write persists them or reports the error.
    await this.#persist([]).catch(() => {});
    return deleted;
  }

  /** @param activities collects the last activity after each record */
  #apply(entry: Entry, activities: Map<Identity, Activity>): void {
    this.#countActivity(entry);
    if ('record' in entry) {
      this.records.set(entry.record.identity, addCauses(entry.record));
      activities.delete(entry.record.identity);
    } else if ('activity' in entry) {
      for (const [identity, activity] of entry.activity) activities.set(identity, activity);
    } else if ('deleted' in entry) {
      this.records.delete(entry.deleted);
    } else if ('position' in entry) {
      for (const partition of entry.partitions) this.positions.set(partition, entry.position);
    } else {
      checkFormat(this.#file.path, entry.format);
    }
  }

  #persist(entries: readonly Entry[]): Promise<void> {
    return this.#lock.use(async () => {
      const file = this.#file;
      await file.check();
      const lines = file.lines - this.#activity.lines + this.#activity.count / activitiesPerLine;
      if (file.needsRewrite || lines > 2 * this.records.size + spareLines) {
        await this.#rewrite();
      } else {
        await file.append([...this.#deleted.map((deleted) => ({ deleted })), ...entries]);
        for (const entry of entries) this.#countActivity(entry);
      }
      this.#deleted = [];
    });
  }

  async #rewrite(): Promise<void> {
    await this.#file.rewrite(wholeFile({ records: this.records.valuesArray(), positions: this.positions }));
    this.#activity = { lines: 0, count: 0 };
  }

  #countActivity(entry: Entry): void {
    if (!('activity' in entry)) return;
    this.#activity.lines += 1;
    this.#activity.count += entry.activity.length;
  }
}
