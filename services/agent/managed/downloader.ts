// Runs one download at a time in the background, so that the node keeps checking in and renewing its credentials.

import { raceAbort, type Timer } from '../../../shared/async/clock.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { messageOf } from '../../../shared/errors.ts';
import { type DownloadProgress, downloadReportMs } from '../../../shared/model/agent-upgrade.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { type Archive, installArchive, nameOf } from './download.ts';
import type { GetOptions } from './http-get.ts';
import { type Versions, versionAt } from './versions.ts';

/** An archive and its place among the node's versions. */
export interface Target extends Archive {
  readonly prefix: string;
  readonly versions: Versions;
}

export interface DownloaderOptions extends GetOptions {
  /** Called at intervals during a download, and at its end. */
  readonly checkInNow: () => void;
  readonly log: Logger;
}

interface Download {
  readonly target: Target;
  readonly cancelled: AbortController;
  /** The update that last asked for it, or undefined in provisioning mode. */
  updateId: string | undefined;
  /** Undefined once the download has ended. */
  progress: DownloadProgress | undefined;
  failure?: string;
}

export class Downloader {
  readonly #options: DownloaderOptions;
  /** A cancelled download must leave the directory before the next one prunes it. */
  readonly #mutex = new Semaphore(1);
  #latest: Download | undefined;
  #reportTimer: Timer | undefined;

  constructor(options: DownloaderOptions) {
    this.#options = options;
  }

  /** Undefined unless a download is in progress. */
  get progress(): DownloadProgress | undefined {
    return this.#latest?.progress;
  }

  /** Starts the download, unless it is in progress, is not needed or has already failed for this update. */
  request(target: Target, updateId: string | undefined): void {
    const latest = this.#latestOf(target);
    if (latest?.progress !== undefined) latest.updateId = updateId;
    else if (latest?.failure === undefined || latest.updateId !== updateId) this.#start(target, updateId);
  }

  /**
   * Waits for the requested download, or makes one if this process has received no request, as after a restart.
   *
   * @throws Error with the cause, after which the next request tries again; the signal's reason
   */
  async complete(target: Target): Promise<void> {
    if (this.#latestOf(target) === undefined) this.#start(target, undefined);
    await this.#idle();
    const failure = this.#latest?.failure;
    this.#latest = undefined;
    if (failure !== undefined) throw new Error(failure);
  }

  /** Ends the download in progress. @throws the signal's reason */
  async cancel(): Promise<void> {
    this.#drop();
    await this.#idle();
  }

  /** Ignores the URL's query, because a helper can return a new signature for each attempt of one update. */
  #latestOf(target: Target): Download | undefined {
    const latest = this.#latest;
    if (latest?.target.prefix !== target.prefix) return undefined;
    return nameOf(latest.target) === nameOf(target) ? latest : undefined;
  }

  #drop(): void {
    this.#latest?.cancelled.abort();
    this.#latest = undefined;
  }

  #idle(): Promise<void> {
    return raceAbort(
      this.#mutex.use(async () => {}),
      this.#options.signal,
    );
  }

  #start(target: Target, updateId: string | undefined): void {
    this.#drop();
    if (versionAt(target.prefix) !== undefined) return;
    const progress = { receivedBytes: 0, totalBytes: 0 };
    const download: Download = { target, updateId, progress, cancelled: new AbortController() };
    this.#latest = download;
    void this.#mutex.use(() => this.#run(download));
  }

  /** Never rejects. */
  async #run(download: Download): Promise<void> {
    const { checkInNow, log } = this.#options;
    const { target } = download;
    const { version, versions, prefix } = target;
    const signal = AbortSignal.any([this.#options.signal, download.cancelled.signal]);
    const onProgress = (progress: DownloadProgress) => {
      download.progress = progress;
    };
    log.info({ event: 'agent_download_started', version }, `downloading agent ${version}`);
    this.#reportLater();
    try {
      versions.prune(prefix);
      await installArchive(target, prefix, { ...this.#options, signal, onProgress });
    } catch (error) {
      download.failure = messageOf(error);
      if (!signal.aborted) log.warn({ event: 'agent_download_failed', version }, download.failure);
    }
    this.#reportTimer?.cancel();
    download.progress = undefined;
    if (!signal.aborted) checkInNow();
  }

  #reportLater(): void {
    const { clock, checkInNow } = this.#options;
    this.#reportTimer = clock.setTimer(downloadReportMs, () => {
      checkInNow();
      this.#reportLater();
    });
  }
}
