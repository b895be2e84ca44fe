// Detects a paused.json that has vanished or changed, by its checksum in the high-water mark.

import { crc32 } from 'node:zlib';
import { Semaphore } from '../../../../../shared/async/semaphore.ts';
import type { PauseRecord, PauseStore } from '../pause-store.ts';
import { changedInUse, type FileMark } from './high-water-mark.ts';

export class MarkedPause implements PauseStore {
  readonly #file: PauseStore;
  readonly #mark: FileMark;
  readonly #lock = new Semaphore(1);
  #record: PauseRecord | undefined;
  /** False until the file and the mark are known to have the record. */
  #isStored = false;

  /** If the file and the mark disagree, one of them has a pause, so the site is paused. @throws StartError */
  static async open(file: PauseStore, mark: FileMark, now: number): Promise<MarkedPause> {
    const record = await file.load();
    const isIntact = mark.reached === undefined || mark.reached === checksumOf(record);
    if (isIntact) return new MarkedPause(file, mark, record);
    mark.report('is missing or differs from the last pause or resume, so the site is paused');
    const unknownPause = { since: now, by: '', message: 'the pause file was damaged' };
    return new MarkedPause(file, mark, record?.since ? record : unknownPause);
  }

  private constructor(file: PauseStore, mark: FileMark, record: PauseRecord | undefined) {
    this.#file = file;
    this.#mark = mark;
    this.#record = record;
  }

  async load(): Promise<PauseRecord | undefined> {
    return this.#record;
  }

  save(record: PauseRecord): Promise<void> {
    return this.#change(record);
  }

  clear(): Promise<void> {
    return this.#change(undefined);
  }

  /** Stores the record if the file lacks it. Rejects if that fails. */
  repair(): Promise<void> {
    return this.#lock.use(async () => {
      const isIntact = checksumOf(await this.#file.load()) === checksumOf(this.#record);
      if (isIntact && this.#isStored) return;
      if (this.#isStored) this.#mark.report(changedInUse);
      this.#isStored = false;
      if (!isIntact) await this.#writeFile();
      await this.#writeMark();
    });
  }

  #change(record: PauseRecord | undefined): Promise<void> {
    return this.#lock.use(async () => {
      this.#record = record;
      this.#isStored = false;
      await this.#mark.withdraw();
      await this.#writeFile();
      await this.#writeMark();
    });
  }

  #writeFile(): Promise<void> {
    return this.#record === undefined ? this.#file.clear() : this.#file.save(this.#record);
  }

  async #writeMark(): Promise<void> {
    await this.#mark.set(checksumOf(this.#record));
    this.#isStored = true;
  }
}

function checksumOf(record: PauseRecord | undefined): number {
  return record === undefined ? 0 : crc32(JSON.stringify([record.since, record.by, record.message]));
}
