// Holds the high-water marks of a single provisioner's files. They are stored in events.head and, with each batch of
// events, in the log, so that they outlast the loss of either.

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { DamageList } from '../damage.ts';
import { copyIdOf } from './copy-id.ts';
import {
  changedInUse,
  type FileMark,
  formatMark,
  type HighWaterMark,
  markFile,
  parseMark,
  readHighWaterMark,
} from './high-water-mark.ts';
import type { LmdbStore } from './lmdb-store.ts';
import { MarkWriter } from './mark-writer.ts';
import { pauseFileName } from './pause-file.ts';

const damagedHead = {
  file: markFile,
  message: `${markFile} was damaged or an older copy, and has been written again`,
};

export class StoreMarks {
  /** True if the last stop was not clean, so that it may have lost buffered events. */
  readonly wasOpen: boolean;
  /** True if events.head was there at the start, and belongs to the log. */
  readonly hasHead: boolean;
  readonly #log: LmdbStore;
  readonly #damage: DamageList;
  readonly #writer: MarkWriter;
  readonly #copyId: string | undefined;
  readonly #files: Record<string, number | undefined>;
  #isOpen = true;

  static async read(log: LmdbStore, damage: DamageList): Promise<StoreMarks> {
    const dataDir = dirname(log.folder);
    const head = await readHighWaterMark(dataDir);
    // Deleting the file is how an operator declares a move, or accepts a loss.
    if (head === undefined && existsSync(join(dataDir, markFile))) damage.report(damagedHead);
    return new StoreMarks(log, damage, head);
  }

  private constructor(log: LmdbStore, damage: DamageList, head: HighWaterMark | undefined) {
    const copy = parseMark(log.storedMark);
    const isHeadOlder = head !== undefined && copy !== undefined && isOlder(head, copy);
    if (isHeadOlder) damage.report(damagedHead);
    const newest = isHeadOlder ? undefined : head;
    this.wasOpen =
      newest === undefined ? copy?.isOpen === true : newest.isOpen === true || newest.last < log.last;
    this.hasHead = head?.logId === log.logId;
    this.#log = log;
    this.#damage = damage;
    this.#writer = new MarkWriter(dirname(log.folder), () => this.#current);
    this.#copyId = copyIdOf(log.folder);
    this.#files = { ...head?.files };
    for (const [file, position = 0] of Object.entries(copy?.files ?? {}))
      this.#files[file] = Math.max(position, this.#files[file] ?? 0);
    // The pause's position is a checksum, so it needs an exact mark. The copy is exact only after a clean stop.
    const exact = newest ?? (copy?.isOpen ? undefined : copy);
    this.#files[pauseFileName] = exact?.files?.[pauseFileName];
  }

  /** Returns the mark of a file in data_dir. */
  of(file: string): FileMark {
    return {
      reached: this.#files[file],
      wasOpen: this.wasOpen,
      set: (position) => {
        this.#files[file] = position;
        return this.#writer.update();
      },
      withdraw: () => {
        this.#files[file] = undefined;
        return this.#writer.sync();
      },
      report: (what) => this.#damage.report({ file, message: `${file} ${what}` }),
    };
  }

  /** Marks the store as open. Until then nothing is written, so a refused start leaves the marks as they were. */
  start(): Promise<void> {
    this.#log.currentMark = () => formatMark(this.#current);
    return this.#writer.start();
  }

  /** Call it after each commit of the log. */
  update(): void {
    void this.#writer.update();
  }

  repair(): Promise<void> {
    return this.#writer.repair(() => this.of(markFile).report(changedInUse));
  }

  /** Writes the final marks. Call it after the last write of any file, and before the log is closed. Never rejects. */
  async close({ isClean }: { readonly isClean: boolean }): Promise<void> {
    this.#isOpen = !isClean;
    await this.#writer.close();
    await this.#log.write({ added: [], removed: [] }).catch(() => {});
  }

  get #current(): HighWaterMark {
    const { logId, last } = this.#log;
    return { logId, last, copyId: this.#copyId, isOpen: this.#isOpen, files: this.#files };
  }
}

/** A start and a stop sync events.head, so a crash can leave it behind the log's copy only if both are open. */
function isOlder(head: HighWaterMark, copy: HighWaterMark): boolean {
  return head.logId === copy.logId && head.last < copy.last && !(head.isOpen && copy.isOpen);
}
