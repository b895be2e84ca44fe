// Keeps events.head current. The file is one disk sector that is overwritten in place, which is atomic, needs no
// free space, and is cheap enough to follow every write.

import { type FileHandle, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../../../../shared/files/replace-file.ts';
import { formatMark, type HighWaterMark, markFile } from './high-water-mark.ts';

const sectorBytes = 512;

/** No method rejects, because a mark that lags must not stop provisioning. `repair` retries a failed write. */
export class MarkWriter {
  readonly #path: string;
  readonly #current: () => HighWaterMark;
  /** Undefined before `start` and after `close`. */
  #file: FileHandle | undefined;
  /** The file's content. Undefined if a write has failed. */
  #written: string | undefined;
  #queue: Promise<void> = Promise.resolve();
  /** The write that has not started yet, which all further changes share. */
  #waiting: Promise<void> | undefined;
  #isActive = false;

  constructor(dataDir: string, current: () => HighWaterMark) {
    this.#path = join(dataDir, markFile);
    this.#current = current;
  }

  /** Writes the first mark durably. Earlier calls of the other methods write nothing. */
  start(): Promise<void> {
    this.#isActive = true;
    return this.#enqueue(() => this.#create());
  }

  /** Writes the current mark, without a sync. */
  update(): Promise<void> {
    this.#waiting ??= this.#enqueue(() => {
      this.#waiting = undefined;
      return this.#write();
    });
    return this.#waiting;
  }

  /** Writes the current mark durably. */
  sync(): Promise<void> {
    return this.#enqueue(() => this.#writeDurably());
  }

  /** Creates the file again if it differs from the last write. @param onChange called if something else has changed it */
  repair(onChange?: () => void): Promise<void> {
    return this.#enqueue(async () => {
      if (!this.#isActive) return;
      const found = await readFile(this.#path, 'utf8').catch(() => '');
      if (found === this.#written) return;
      if (this.#written !== undefined) onChange?.();
      await this.#create();
    });
  }

  async close(): Promise<void> {
    await this.sync();
    this.#isActive = false;
    await this.#enqueue(() => this.#closeFile());
  }

  #enqueue(task: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(task).catch(() => {
      this.#written = undefined;
    });
    return this.#queue;
  }

  async #create(): Promise<void> {
    await this.#closeFile();
    // A full disk has no room for a second file, but the existing one can be overwritten.
    await replaceFile(this.#path, this.#text, { mode: 0o666 }).catch(() => {});
    this.#file = await open(this.#path, 'r+');
    await this.#writeDurably();
  }

  async #write(): Promise<void> {
    if (this.#file === undefined) return;
    const text = this.#text;
    await this.#file.write(text, 0);
    this.#written = text;
  }

  async #writeDurably(): Promise<void> {
    await this.#write();
    await this.#file?.datasync();
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  get #text(): string {
    return `${formatMark(this.#current()).padEnd(sectorBytes - 1)}\n`;
  }
}
