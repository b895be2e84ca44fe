// Keeps a value that is parsed from files up to date. While the files are invalid, the previous value stays in use.

import type { Clock, Timer } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import { maxFileBytes, readTextFileAsync } from '../../../../shared/files/text-file.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';

export interface WatchedFilesOptions<T> {
  /** Names the files in messages. */
  readonly setting: string;
  readonly paths: readonly string[];
  /** Receives the content of each file. */
  readonly parse: (texts: readonly string[]) => T | Promise<T>;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

const pollIntervalMs = 1_000;

export class WatchedFiles<T> {
  current: T;
  /** Why the files are ignored. Undefined if they are valid. */
  problem: string | undefined;
  readonly #options: WatchedFilesOptions<T>;
  #texts: readonly string[];
  #timer: Timer | undefined;
  #closed = false;

  private constructor(options: WatchedFilesOptions<T>, texts: readonly string[], value: T) {
    this.#options = options;
    this.#texts = texts;
    this.current = value;
    this.#schedule();
  }

  /** @throws Error if a file cannot be read; errors from `parse` */
  static async open<T>(options: WatchedFilesOptions<T>): Promise<WatchedFiles<T>> {
    const texts = await readAll(options.paths);
    return new WatchedFiles(options, texts, await options.parse(texts));
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#timer = this.#options.clock.setTimer(pollIntervalMs, () => {
      void this.#poll().then(() => this.#schedule());
    });
  }

  async #poll(): Promise<void> {
    const { setting, paths, parse, log } = this.#options;
    try {
      const texts = await readAll(paths);
      if (texts.some((text, index) => text !== this.#texts[index])) {
        this.current = await parse(texts);
        this.#texts = texts;
        log.info({ event: 'ca_reloaded' }, `${setting} has changed and was read again`);
      }
      this.problem = undefined;
    } catch (error) {
      const problem = `${messageOf(error)}; the previous CA stays in use`;
      if (problem !== this.problem) log.warn({ event: 'ca_reload_failed' }, `${setting}: ${problem}`);
      this.problem = problem;
    }
  }
}

function readAll(paths: readonly string[]): Promise<string[]> {
  const read = (path: string) =>
    readTextFileAsync(path, maxFileBytes.tls, { regularOnly: true }).catch((cause: unknown) => {
      throw new Error(`${path} cannot be read: ${messageOf(cause)}`, { cause });
    });
  return Promise.all(paths.map(read));
}
