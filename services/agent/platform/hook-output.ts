// Captures the output of a hook in a file of bounded size.

import { closeSync, fstatSync, ftruncateSync, openSync, readSync } from 'node:fs';
import { lastBytes } from '../../../shared/text.ts';

/** Leaves room for a description within the 2,048 bytes of an activation failure. */
const maxOutputBytes = 1_500;
const maxLogBytes = 2 ** 20;
const logCheckIntervalMs = 100;

/**
 * Collects a hook's output in a file. Unlike a pipe, a file stays writable for a daemon that the hook started,
 * and for a hook that outlives the agent.
 */
export class OutputFile {
  readonly descriptor: number;
  readonly #watcher: NodeJS.Timeout;
  #beforeTruncation = '';

  constructor(path: string) {
    this.descriptor = openSync(path, 'a+', 0o600);
    this.#watcher = setInterval(() => this.#truncateIfLarge(), logCheckIntervalMs).unref();
  }

  tail(): string {
    return lastBytes((this.#beforeTruncation + this.#readEnd()).trim(), maxOutputBytes);
  }

  close(): void {
    clearInterval(this.#watcher);
    closeSync(this.descriptor);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #readEnd(): string {
    const buffer = Buffer.alloc(2 * maxOutputBytes);
    const position = Math.max(0, fstatSync(this.descriptor).size - buffer.length);
    return buffer.toString('utf8', 0, readSync(this.descriptor, buffer, 0, buffer.length, position));
  }

  #truncateIfLarge(): void {
    if (fstatSync(this.descriptor).size <= maxLogBytes) return;
    this.#beforeTruncation = this.#readEnd();
    ftruncateSync(this.descriptor);
  }
}
