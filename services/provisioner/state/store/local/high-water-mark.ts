// Records the event log's last sequence number outside the log's folder, to detect a restored backup. A restored log
// would otherwise reuse sequence numbers that subscribers have already seen.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import type { Clock, Timer } from '../../../../../shared/async/clock.ts';
import { replaceFile } from '../../../../../shared/files/replace-file.ts';
import type { EventLogReader } from '../../../model/log-reader.ts';

/** A lower bound on how far a log has been written. */
export interface HighWaterMark {
  readonly logId: string;
  /** The sequence number of a committed event. */
  readonly last: number;
  /** Identifies the folder that the log was in. Undefined in a cluster, and before 0.5.0. */
  readonly copyId?: string | undefined;
}

const fileName = 'events.head';
/** The delay between a commit and the update of the mark. After a crash, the mark can be this far behind. */
const delayMs = 2_000;

const schema = z.object({ log_id: z.string(), last: z.int(), copy_id: z.string().optional() });

/** Returns undefined if the file is missing or invalid. */
export async function readHighWaterMark(dataDir: string): Promise<HighWaterMark | undefined> {
  try {
    const mark = schema.parse(JSON.parse(await readFile(join(dataDir, fileName), 'utf8')));
    return { logId: mark.log_id, last: mark.last, copyId: mark.copy_id };
  } catch {
    return undefined;
  }
}

/** Keeps the mark of an open log up to date. Write errors are ignored, because the mark only matters for restores. */
export class HighWaterMarkWriter {
  readonly #path: string;
  readonly #log: Pick<EventLogReader, 'logId' | 'last'>;
  readonly #copyId: string | undefined;
  readonly #unsubscribe: () => void;
  #timer: Timer | undefined;
  /** Serialises the writes. */
  #writing: Promise<void> = Promise.resolve();

  constructor(
    dataDir: string,
    log: Pick<EventLogReader, 'logId' | 'last' | 'onCommitted'>,
    clock: Clock,
    copyId?: string,
  ) {
    this.#path = join(dataDir, fileName);
    this.#log = log;
    this.#copyId = copyId;
    // A copy must be detected even if this process commits nothing and is killed.
    if (copyId !== undefined) this.#enqueueWrite();
    this.#unsubscribe = log.onCommitted(() => {
      this.#timer ??= clock.setTimer(delayMs, () => this.#enqueueWrite());
    });
  }

  /** Writes the final mark. Call this after the log is closed. */
  close(): Promise<void> {
    this.#unsubscribe();
    this.#timer?.cancel();
    this.#enqueueWrite();
    return this.#writing;
  }

  #enqueueWrite(): void {
    this.#timer = undefined;
    this.#writing = this.#writing.then(() => this.#write()).catch(() => {});
  }

  async #write(): Promise<void> {
    const { logId, last } = this.#log;
    await replaceFile(this.#path, `${JSON.stringify({ log_id: logId, last, copy_id: this.#copyId })}\n`, {
      mode: 0o666,
      isDurable: false,
    });
  }
}
