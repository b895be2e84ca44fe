// Streams the keyed store and the node records of a data_dir from their journals.

import { basename } from 'node:path';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { LogPosition } from '../node-record-store.ts';
import type { Progress, StoreReader } from '../transfer.ts';
import type { Marks } from './high-water-mark.ts';
import { KeyedScan } from './keyed-scan.ts';
import { RecordScan } from './record-scan.ts';

export interface ScanOptions {
  readonly dataDir: string;
  readonly log: Pick<Logger, 'warn'>;
  /** Uses the intact lines of a damaged keyed journal, instead of failing. */
  readonly salvages?: boolean;
  /** Without them, a torn write counts as damage, and lost writes go unnoticed. */
  readonly marks?: Marks | undefined;
}

export interface Journals {
  /** Yields the entries, the counters and the records. */
  readonly read: StoreReader;
  readonly positions: ReadonlyMap<number, LogPosition>;
  /** True if the keyed journal lacks acknowledged writes. */
  readonly isBehind: boolean;
}

/** Checks both journals, and keeps them open for `use`. @throws StartError */
export async function withJournals<T>(
  { dataDir, log, salvages = false, marks }: ScanOptions,
  progress: Progress,
  use: (journals: Journals) => Promise<T>,
): Promise<T> {
  const records = new RecordScan(dataDir, marks);
  const keyed = new KeyedScan(dataDir, marks);
  const read: StoreReader = async function* (report) {
    const total = keyed.bytes + records.bytes;
    yield* keyed.batches((done) => report?.(done, total));
    yield* records.batches((done) => report?.(keyed.bytes + done, total));
  };
  try {
    await records.index(log, progress.step(`Checking ${basename(records.path)}`));
    await keyed.index({ log, salvages }, progress.step(`Checking ${basename(keyed.path)}`));
    return await use({ read, positions: records.positions, isBehind: keyed.isBehind });
  } finally {
    await Promise.all([records.close(), keyed.close()]);
  }
}
