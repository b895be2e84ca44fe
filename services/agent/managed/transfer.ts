// Copies a URL into a file. It resumes after each interruption, and gives up only if several attempts make no progress.

import { type FileHandle, open } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { dirname } from 'node:path';
import { sleep } from '../../../shared/async/clock.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { type DownloadProgress, describeProgress } from '../../../shared/model/agent-upgrade.ts';
import { freeBytes, isDiskError, NoSpaceError } from './disk-space.ts';
import { type GetOptions, httpGet, PermanentError } from './http-get.ts';

export interface TransferOptions extends GetOptions {
  readonly onProgress?: (progress: DownloadProgress) => void;
}

/** The link or the server failed after some bytes had arrived, so a later transfer can resume. */
export class InterruptedError extends Error {
  override readonly name = 'InterruptedError';
}

/** The archive of `agent_release`. @limit agent The activation fails. */
const maxArchiveBytes = 512 * 2 ** 20;
// The limit on the time without data, in http-get.ts, gives their number.
const retryDelaysMs = [2_000, 5_000, 10_000, 20_000];

export class Transfer {
  readonly #url: URL;
  readonly #path: string;
  readonly #options: TransferOptions;
  #receivedBytes = 0;
  #totalBytes = 0;
  #isResumed = false;

  constructor(url: URL, path: string, options: TransferOptions) {
    this.#url = url;
    this.#path = path;
    this.#options = options;
  }

  /** True if the file has bytes from before the last response, which may belong to an earlier file at the URL. */
  get isResumed(): boolean {
    return this.#isResumed;
  }

  /** @throws InterruptedError; Error with the cause; the signal's reason */
  async run(): Promise<void> {
    const file = await open(this.#path, 'a', 0o600);
    try {
      this.#setReceived((await file.stat()).size);
      await this.#retry(file);
    } finally {
      await file.close();
    }
  }

  async #retry(file: FileHandle): Promise<void> {
    const { clock, signal } = this.#options;
    // A server that ignores ranges starts again each time, so only a new maximum is progress.
    let furthest = this.#receivedBytes;
    for (let retries = 0; ; retries++) {
      try {
        return await this.#attempt(file);
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof PermanentError || isDiskError(error)) throw error;
        if (this.#receivedBytes > furthest) {
          furthest = this.#receivedBytes;
          retries = 0;
        }
        const delayMs = retryDelaysMs[retries];
        if (delayMs === undefined) throw this.#finalError(error);
        await sleep(clock, delayMs, signal);
      }
    }
  }

  async #attempt(file: FileHandle): Promise<void> {
    const response = await httpGet(this.#url, this.#receivedBytes, this.#options);
    try {
      this.#isResumed = response.statusCode !== 200;
      // The range starts at the end of the file, or beyond it. The checksum shows which.
      if (response.statusCode === 416) return;
      const { start, total } = rangeOf(response);
      if (start !== this.#receivedBytes) {
        await file.truncate();
        this.#setReceived(0);
        if (start !== 0) throw new Error('the server sent another range than was requested');
      }
      this.#totalBytes = total;
      await this.#append(response, file);
    } finally {
      response.destroy();
    }
  }

  async #append(body: AsyncIterable<Buffer>, file: FileHandle): Promise<void> {
    const free = freeBytes(dirname(this.#path));
    const capacity = this.#receivedBytes + free;
    const checkSize = (bytes: number) => {
      if (bytes > maxArchiveBytes) throw new PermanentError('it is larger than 512 MiB');
      if (bytes > capacity) throw new NoSpaceError(bytes, capacity);
    };
    checkSize(this.#totalBytes);
    for await (const chunk of body) {
      checkSize(this.#receivedBytes + chunk.length);
      await file.appendFile(chunk);
      this.#setReceived(this.#receivedBytes + chunk.length);
    }
    if (this.#receivedBytes < this.#totalBytes) throw new Error('the server sent only a part of it');
  }

  get #progress(): DownloadProgress {
    return { receivedBytes: this.#receivedBytes, totalBytes: this.#totalBytes };
  }

  #setReceived(bytes: number): void {
    this.#receivedBytes = bytes;
    this.#options.onProgress?.(this.#progress);
  }

  #finalError(cause: unknown): Error {
    // Node.js only says "aborted" or "socket hang up".
    const why = errorCode(cause) === 'ECONNRESET' ? 'the connection was closed early' : messageOf(cause);
    if (this.#receivedBytes === 0) return new Error(why, { cause });
    return new InterruptedError(`${why}, after ${describeProgress(this.#progress)}`, { cause });
  }
}

/** `total` is the size of the whole file, or 0 if it is unknown. `start` is NaN if the range is malformed. */
function rangeOf({ statusCode, headers }: IncomingMessage): {
  readonly start: number;
  readonly total: number;
} {
  if (statusCode === 200) return { start: 0, total: Number(headers['content-length'] ?? 0) };
  const [, start, total = 0] = /^bytes (\d+)-\d+\/(\d+)?/.exec(headers['content-range'] ?? '') ?? [];
  return { start: Number(start), total: Number(total) };
}
