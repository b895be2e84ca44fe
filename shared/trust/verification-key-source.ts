// Provides the configured token verification key, and reloads it when its file changes.

import type { Clock } from '../async/clock.ts';
import { errorCode, messageOf } from '../errors.ts';
import { FilePoller } from '../files/file-poller.ts';
import { fileVersion } from '../files/file-version.ts';
import { maxFileBytes, readTextFileAsync } from '../files/text-file.ts';
import { TrustError } from './trust-error.ts';
import { parseVerificationKey, type VerificationKey } from './verification-key.ts';

/** The minimum time between file checks. Every node report needs the key. */
const checkIntervalMs = 1_000;

export interface VerificationKeyOptions {
  readonly clock: Clock;
  /** Called once per problem if a changed file is unusable. The last valid key stays in use. */
  readonly warn: (message: string) => void;
  /** An additional check of a changed file. It throws to reject the file. */
  readonly checkChange?: () => Promise<void>;
}

/** A key from a file or an inline setting. The file is polled on demand, so there is no timer to close. */
export class VerificationKeySource extends FilePoller {
  readonly #file: string | undefined;
  readonly #options: VerificationKeyOptions;
  #key: VerificationKey;
  #loadedVersion: string;
  #pendingRefresh: Promise<void> | undefined;
  /** The monotonic start time of the last check. */
  #lastCheckAt = Number.NEGATIVE_INFINITY;

  private constructor(
    file: string | undefined,
    { key, version }: LoadedKey,
    options: VerificationKeyOptions,
  ) {
    super(options.clock);
    this.#file = file;
    this.#key = key;
    this.#loadedVersion = version;
    this.#options = options;
  }

  /**
   * @param setting the path of a key file or, if no such file exists, a hex key
   * @throws TrustError if the setting does not yield a usable key
   */
  static async open(setting: string, options: VerificationKeyOptions): Promise<VerificationKeySource> {
    try {
      return new VerificationKeySource(setting, await loadKey(setting, await fileVersion(setting)), options);
    } catch (error) {
      if (!isMissing(error)) throw new TrustError(faultOf(error), describe(setting, error), { cause: error });
    }
    try {
      const inlineKey = { key: parseVerificationKey(setting), version: '' };
      return new VerificationKeySource(undefined, inlineKey, options);
    } catch (error) {
      // Do not print an inline key, because it may be the private one.
      const looksLikeKey = /^[0-9a-fA-F]+$|-----BEGIN /.test(setting.trim());
      const message = looksLikeKey
        ? describe('the key', error)
        : `there is no file ${setting}, and it is not the 64 hex digits of an ed25519 public key either`;
      throw new TrustError(faultOf(error), message, { cause: error });
    }
  }

  /** Returns the key, at most one second out of date. If a reload fails, returns the last valid key. */
  async current(): Promise<VerificationKey> {
    if (this.#file !== undefined && (this.#pendingRefresh !== undefined || this.#isDue)) {
      // Concurrent callers share one refresh.
      this.#pendingRefresh ??= this.refresh().finally(() => {
        this.#pendingRefresh = undefined;
      });
      await this.#pendingRefresh;
    }
    return this.#key;
  }

  get #isDue(): boolean {
    return this.#options.clock.monotonic() - this.#lastCheckAt >= checkIntervalMs;
  }

  protected async poll(): Promise<void> {
    const file = this.#file;
    if (file === undefined) return;
    this.#lastCheckAt = this.#options.clock.monotonic();
    try {
      // Read the version first, so that the next check detects a write that happens during the read.
      const version = await fileVersion(file);
      if (version === this.#loadedVersion) return;
      const { key } = await loadKey(file, version);
      await this.#options.checkChange?.();
      this.#key = key;
      this.#loadedVersion = version;
      this.setProblem(undefined);
    } catch (error) {
      // Retry even if the file is unchanged, because the error may be transient, such as EMFILE.
      this.#loadedVersion = '';
      const problem = describe(file, error);
      if (this.setProblem(problem)) this.#options.warn(`${problem}; the previous key stays in use`);
    }
  }
}

interface LoadedKey {
  readonly key: VerificationKey;
  readonly version: string;
}

async function loadKey(file: string, version: string): Promise<LoadedKey> {
  return { key: parseVerificationKey(await readTextFileAsync(file, maxFileBytes.credential)), version };
}

function isMissing(error: unknown): boolean {
  const code = errorCode(error);
  return (
    code === 'ENOENT' || code === 'ENOTDIR' || code === 'ENAMETOOLONG' || code === 'ERR_INVALID_ARG_VALUE'
  );
}

function faultOf(error: unknown): TrustError['fault'] {
  return error instanceof TrustError ? error.fault : 'MALFORMED';
}

function describe(source: string, error: unknown): string {
  return `${source} is not a usable verification key: ${messageOf(error)}`;
}
