// Keeps a value that is parsed from files up to date. While the files are invalid, the previous value stays in use.

import type { Clock } from '../async/clock.ts';
import { messageOf } from '../errors.ts';
import type { Logger } from '../telemetry/logger.ts';
import { FilePoller } from './file-poller.ts';
import { maxFileBytes, readTextFileAsync } from './text-file.ts';

export interface WatchedFilesOptions<T> {
  /** Names the files in messages. */
  readonly setting: string;
  readonly paths: readonly string[];
  /** Receives the content of each file. */
  readonly parse: (texts: readonly string[]) => T | Promise<T>;
  /** Returns true if unchanged files must be parsed again, because the value depends on the time. */
  isStale?(current: T): boolean;
  /** The value's name in "the previous ... stays in use", and the `event` of each log line. */
  readonly logAs: { readonly noun: string; readonly reloaded: string; readonly failed: string };
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

/** Applies a change at the first poll that sees it, so `parse` must reject a partly written file. */
export class WatchedFiles<T> extends FilePoller {
  current: T;
  readonly #options: WatchedFilesOptions<T>;
  #texts: readonly string[];

  private constructor(options: WatchedFilesOptions<T>, texts: readonly string[], value: T) {
    super(options.clock);
    this.#options = options;
    this.#texts = texts;
    this.current = value;
    this.watch();
  }

  /** @throws Error if a file cannot be read; errors from `parse` */
  static async open<T>(options: WatchedFilesOptions<T>): Promise<WatchedFiles<T>> {
    const texts = await readAll(options.paths);
    return new WatchedFiles(options, texts, await options.parse(texts));
  }

  protected async poll(): Promise<void> {
    const { setting, paths, parse, isStale, logAs, log } = this.#options;
    try {
      const texts = await readAll(paths);
      if (isStale?.(this.current) || texts.some((text, index) => text !== this.#texts[index])) {
        this.current = await parse(texts);
        this.#texts = texts;
        log.info({ event: logAs.reloaded }, `${setting} has changed and was read again`);
      } else if (this.problem !== undefined) {
        log.info({ event: logAs.reloaded }, `${setting} is valid again`);
      }
      this.setProblem(undefined);
    } catch (error) {
      const problem = `${messageOf(error)}; the previous ${logAs.noun} stays in use`;
      if (this.setProblem(problem)) log.warn({ event: logAs.failed }, `${setting}: ${problem}`);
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
