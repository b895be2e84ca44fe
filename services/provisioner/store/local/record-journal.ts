// Stores node records in data_dir/nodes.journal, an append-only file that is read into memory at startup and
// rewritten when most of it is obsolete. Each line is a CRC-32 in hex, a space and a JSON entry.

import { createReadStream, existsSync } from 'node:fs';
import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { Identity } from '../../../../shared/model/identity.js';
import { StartError } from '../../../../shared/process/start-error.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { LogPosition, NodeRecordStore, RecordBatch } from '../node-record-store.js';
import { MemoryRecordStore } from './memory-record-store.js';

type Entry =
  | { readonly format: number }
  | { readonly record: NodeRecord }
  | { readonly deleted: Identity }
  | { readonly position: LogPosition; readonly partitions: readonly number[] };

const format = 1;
const checksumLength = 8;
/** The file is rewritten when it has this many lines more than twice the number of records. */
const spareLines = 2_000;
/** Lines are serialised in chunks, so that a large write does not block the event loop. */
const chunkLines = 500;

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
  const journal = new RecordJournal(join(dataDir, 'nodes.journal'));
  await journal.read(log);
  return journal;
}

/** Memory is updated first, so reads stay current while the disk fails. */
class RecordJournal extends MemoryRecordStore {
  readonly #path: string;
  /** The length of the complete lines. A crash or a failed write can leave a partial line after them. */
  #bytes = 0;
  #lines = 0;
  #needsRewrite = true;
  /** Pruned identities whose deletion is not yet in the file. */
  #deleted: Identity[] = [];

  constructor(path: string) {
    super();
    this.#path = path;
  }

  async read(log: Pick<Logger, 'warn'>): Promise<void> {
    const path = this.#path;
    let damaged = 0;
    for await (const chunk of wholeLines(path)) {
      for (let start = 0; start < chunk.length; ) {
        const end = chunk.indexOf('\n', start);
        const entry = parseLine(chunk.subarray(start, end));
        if (entry === undefined) damaged += 1;
        else this.#apply(entry);
        this.#lines += 1;
        start = end + 1;
      }
      this.#bytes += chunk.length;
    }
    // The file is created by a rename, so a crash cannot leave it without a complete line.
    if (this.#lines === 0 && existsSync(path)) damaged += 1;
    this.#needsRewrite = damaged > 0 || this.#lines === 0;
    if (damaged === 0) return;
    this.positions.clear();
    log.warn(
      { event: 'node_records_damaged', path, lines: damaged },
      'skipped damaged lines of the node records; the records are rebuilt as far as the event log allows',
    );
  }

  override async write(batch: RecordBatch): Promise<void> {
    await super.write(batch);
    const { records, position, partitions } = batch;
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
        `${this.#path} has format ${entry.format}, but this version reads format ${format}; upgrade Slipway, or remove the file to rebuild the records from the event log`,
      );
    }
  }

  async #persist(entries: readonly Entry[]): Promise<void> {
    if (this.#needsRewrite || this.#lines > 2 * this.records.size + spareLines) await this.#rewrite();
    else await this.#append([...this.#deleted.map((deleted) => ({ deleted })), ...entries]);
    this.#deleted = [];
  }

  async #append(entries: readonly Entry[]): Promise<void> {
    const file = await open(this.#path, 'r+').catch((error: unknown) => {
      this.#needsRewrite = true;
      throw error;
    });
    try {
      await file.truncate(this.#bytes);
      this.#bytes = await writeLines(file, this.#bytes, entries);
      this.#lines += entries.length;
    } finally {
      await file.close();
    }
  }

  async #rewrite(): Promise<void> {
    const entries: Entry[] = [
      { format },
      ...this.records.valuesArray().map((record) => ({ record })),
      ...[...this.positions].map(([partition, position]) => ({ position, partitions: [partition] })),
    ];
    const staged = `${this.#path}.new`;
    const file = await open(staged, 'w', 0o600);
    try {
      const bytes = await writeLines(file, 0, entries);
      await rename(staged, this.#path);
      this.#bytes = bytes;
      this.#lines = entries.length;
      this.#needsRewrite = false;
    } catch (error) {
      await rm(staged, { force: true });
      throw error;
    } finally {
      await file.close();
    }
    const folder = await open(dirname(this.#path), 'r');
    await folder.sync().finally(() => folder.close());
  }
}

/** Yields the file in chunks that end with a line feed. A missing file is empty. */
async function* wholeLines(path: string): AsyncGenerator<Buffer> {
  let rest: Buffer[] = [];
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 }) as AsyncIterable<Buffer>) {
      const end = chunk.lastIndexOf('\n') + 1;
      if (end > 0) {
        yield Buffer.concat([...rest, chunk.subarray(0, end)]);
        rest = [];
      }
      rest.push(chunk.subarray(end));
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return;
    const advice = 'fix the file, or remove it to rebuild the records from the event log';
    throw new StartError(`cannot read the node records in ${path}: ${message}; ${advice}`, { cause: error });
  }
}

/** Writes and syncs the entries at an offset, and returns the offset after them. */
async function writeLines(file: FileHandle, offset: number, entries: readonly Entry[]): Promise<number> {
  let end = offset;
  for (let first = 0; first < entries.length; first += chunkLines) {
    const chunk = Buffer.from(
      entries
        .slice(first, first + chunkLines)
        .map(formatLine)
        .join(''),
    );
    for (let written = 0; written < chunk.length; ) {
      written += (await file.write(chunk, written, chunk.length - written, end + written)).bytesWritten;
    }
    end += chunk.length;
  }
  await file.datasync();
  return end;
}

function formatLine(entry: Entry): string {
  const json = JSON.stringify(entry);
  return `${checksumOf(json)} ${json}\n`;
}

/** Returns undefined if the line is damaged. */
function parseLine(line: Buffer): Entry | undefined {
  const json = line.subarray(checksumLength + 1);
  const isIntact = json.length > 0 && line.toString('latin1', 0, checksumLength) === checksumOf(json);
  return isIntact ? (JSON.parse(json.toString()) as Entry) : undefined;
}

function checksumOf(json: string | Buffer): string {
  return crc32(json).toString(16).padStart(checksumLength, '0');
}
