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
  type Marks,
  markFile,
  parseMark,
  readHighWaterMark,
} from './high-water-mark.ts';
import type { LmdbStore } from './lmdb-store.ts';
import { MarkWriter } from './mark-writer.ts';
import { pauseFileName } from './pause-file.ts';

/** Nothing is written until {@link StoreMarks.start}, so commands can use it to read a store. */
export class StoreMarks implements Marks {
  /** True if the last stop was not clean, so that it may have lost buffered events. */
  readonly wasOpen: boolean;
  /** True if events.head exists, and the store is not a copy. */
  readonly isOriginal: boolean;
  readonly #log: LmdbStore;
  readonly #damage: Pick<DamageList, 'report'>;
  readonly #writer: MarkWriter;
  /** The log as of the last start, so that a start that fails hides no change from the next one. */
  #origin: Pick<HighWaterMark, 'logId' | 'copyId'>;
  readonly #files: Record<string, number | undefined>;
  #isOpen: boolean;

  static async read(log: LmdbStore, damage: Pick<DamageList, 'report'>): Promise<StoreMarks> {
    return new StoreMarks(log, damage, await readHighWaterMark(dirname(log.folder)));
  }

  private constructor(log: LmdbStore, damage: Pick<DamageList, 'report'>, head: HighWaterMark | undefined) {
    const dataDir = dirname(log.folder);
    this.#log = log;
    this.#damage = damage;
    this.#writer = new MarkWriter(dataDir, () => this.#current);
    const stored = parseMark(log.storedMark);
    const isHeadOlder = head !== undefined && stored !== undefined && isOlder(head, stored);
    const newest = isHeadOlder ? undefined : head;
    // A head without positions comes from an earlier release, which does not keep the copy current.
    const copy = newest !== undefined && newest.files === undefined ? undefined : stored;
    // Deleting the file is how an operator declares a move, or accepts a loss.
    const hasHead = existsSync(join(dataDir, markFile));
    if (hasHead && newest === undefined)
      damage.report({ file: markFile, message: `${markFile} was damaged or an older copy` });
    this.wasOpen =
      newest === undefined ? copy?.isOpen === true : newest.isOpen === true || newest.last < log.last;
    this.#isOpen = this.wasOpen;
    const copyId = copyIdOf(log.folder);
    this.#origin = copy ?? { logId: head?.logId ?? '', copyId };
    this.isOriginal = hasHead && this.#origin.copyId === copyId;
    this.#files = { ...head?.files };
    for (const [file, position = 0] of Object.entries(copy?.files ?? {}))
      this.#files[file] = Math.max(position, this.#files[file] ?? 0);
    // The pause's position is a checksum, so it needs an exact mark. The copy is exact only after a clean stop.
    const exact = newest ?? (copy?.isOpen ? undefined : copy);
    this.#files[pauseFileName] = exact?.files?.[pauseFileName];
  }

  /** True if the log has a new ID since the last start. Read it before `start`. */
  get isLogIdNew(): boolean {
    return this.#origin.logId !== this.#log.logId;
  }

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
      report: (description) => this.#damage.report({ file, message: `${file} ${description}` }),
    };
  }

  /** Marks the store as open. Never rejects. */
  async start(): Promise<void> {
    this.#origin = { logId: this.#log.logId, copyId: copyIdOf(this.#log.folder) };
    this.#isOpen = true;
    await this.#writer.start();
    await this.copyToLog().catch(() => {});
  }

  /** Stores the marks in the log, now and with each later write. @throws StoreError */
  copyToLog(): Promise<void> {
    return this.#log.keepMark(() => formatMark(this.#current));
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
    await this.copyToLog().catch(() => {});
  }

  get #current(): HighWaterMark {
    const { logId, copyId } = this.#origin;
    return { logId, last: this.#log.last, copyId, isOpen: this.#isOpen, files: this.#files };
  }
}

/** A start and a stop sync events.head, so a crash can leave it behind the log's copy only if both are open. */
function isOlder(head: HighWaterMark, copy: HighWaterMark): boolean {
  return head.logId === copy.logId && head.last < copy.last && !(head.isOpen && copy.isOpen);
}
