// Stores node records in data_dir/nodes.journal, an append-only file that is read into memory at startup and
// rewritten when most of it is obsolete.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import { StartError } from '../../../../shared/process/start-error.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { LoadedRecords, LogPosition, NodeRecordStore, RecordBatch } from '../node-record-store.js';
import { JournalFile } from './journal-file.js';
import { MemoryRecordStore } from './memory-record-store.js';

type Entry =
  | { readonly format: number }
  | { readonly record: NodeRecord }
  | { readonly deleted: Identity }
  | { readonly position: LogPosition; readonly partitions: readonly number[] };

const fileName = 'nodes.journal';
const format = 1;
/** The file is rewritten when it has this many lines more than twice the number of records. */
const spareLines = 2_000;

/**
 * Opens the journal. The caller must hold the lock on data_dir. Damaged lines are skipped, and the positions are then
 * dropped, so that the whole event log is replayed.
 *
 * @throws StartError if the file cannot be read or has a later format
 */
export async function openRecordJournal(
  dataDir: string,
  log: Pick<Logger, 'warn'>,
): Promise<NodeRecordStore> {
  const journal = new RecordJournal(join(dataDir, fileName));
  await journal.read(log);
  return journal;
}

/** Writes a new journal. */
export function createRecordJournal(dataDir: string, contents: LoadedRecords): Promise<void> {
  return new JournalFile(join(dataDir, fileName)).rewrite(entriesOf(contents));
}

function entriesOf({ records, positions }: LoadedRecords): Entry[] {
  return [
    { format },
    ...records.map((record) => ({ record })),
    ...[...positions].map(([partition, position]) => ({ position, partitions: [partition] })),
  ];
}

/** Memory is updated first, so reads stay current while the disk fails. */
class RecordJournal extends MemoryRecordStore {
  readonly #file: JournalFile<Entry>;
  /** Identities whose deletion is not yet in the file. */
  #deleted: Identity[] = [];

  constructor(path: string) {
    super();
    this.#file = new JournalFile(path);
  }

  async read(log: Pick<Logger, 'warn'>): Promise<void> {
    const { path } = this.#file;
    let damaged = 0;
    try {
      await this.#file.read((entry) => {
        if (entry === undefined) damaged += 1;
        else this.#apply(entry);
      });
    } catch (cause) {
      if (cause instanceof StartError) throw cause;
      const advice = 'fix the file, or remove it to rebuild the records from the event log';
      throw new StartError(`cannot read the node records in ${path}: ${messageOf(cause)}; ${advice}`, {
        cause,
      });
    }
    // The file is created by a rename, so a crash cannot leave it without a complete line.
    if (this.#file.lines === 0 && existsSync(path)) damaged += 1;
    if (damaged === 0) return;
    this.#file.needsRewrite = true;
    this.positions.clear();
    log.warn(
      { event: 'node_records_damaged', path, lines: damaged },
      'skipped damaged lines of the node records; the records are rebuilt as far as the event log allows',
    );
  }

  override async write(batch: RecordBatch): Promise<void> {
    await super.write(batch);
    const { records, deleted = [], position, partitions } = batch;
    this.#deleted = this.#deleted.concat(deleted);
    // The position comes last. If a crash cuts the batch short, replay restores the remaining records.
    await this.#persist([...records.map((record) => ({ record })), { position, partitions }]);
  }

  override async prune(partitions: readonly number[], maxCount: number): Promise<Identity[]> {
    const deleted = await super.prune(partitions, maxCount);
    this.#deleted = this.#deleted.concat(deleted);
    // The caller must learn of the deletions even if the disk fails. The next write persists them or reports the error.
    await this.#persist([]).catch(() => {});
    return deleted;
  }

  #apply(entry: Entry): void {
    if ('record' in entry) this.records.set(entry.record.identity, entry.record);
    else if ('deleted' in entry) this.records.delete(entry.deleted);
    else if ('position' in entry)
      for (const partition of entry.partitions) this.positions.set(partition, entry.position);
    else if (entry.format !== format) {
      throw new StartError(
        `${this.#file.path} has format ${entry.format}, but this version reads format ${format}; upgrade Slipway, or remove the file to rebuild the records from the event log`,
      );
    }
  }

  async #persist(entries: readonly Entry[]): Promise<void> {
    const file = this.#file;
    if (file.needsRewrite || file.lines > 2 * this.records.size + spareLines) await this.#rewrite();
    else await file.append([...this.#deleted.map((deleted) => ({ deleted })), ...entries]);
    this.#deleted = [];
  }

  #rewrite(): Promise<void> {
    return this.#file.rewrite(entriesOf({ records: this.records.valuesArray(), positions: this.positions }));
  }
}
