// Reads and polls `revoked_tokens`: a file with one `sha256:FINGERPRINT`, `jti:ID` or `unlimited:TIME` per line, and
// `#` comments.

import { lstat, stat } from 'node:fs/promises';
import type { Clock } from '../async/clock.ts';
import { ConfigError } from '../config-error.ts';
import { errorCode, messageOf } from '../errors.ts';
import { FilePoller } from '../files/file-poller.ts';
import { versionOf } from '../files/file-version.ts';
import { readTextFileAsync, TextFileError } from '../files/text-file.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { ProvisioningClaims } from './provisioning-token.ts';

/** The file is unreadable or invalid. The message never quotes it, because a line may be a pasted token. */
export class RevocationListError extends Error {
  override readonly name = 'RevocationListError';
  readonly reason = 'REVOCATION_LIST_INVALID';
}

/** Entries in their canonical form. */
export type RevocationList = ReadonlySet<string>;

/** The values by which a token can be revoked. */
export type TokenNames = Pick<ProvisioningClaims, 'fingerprint' | 'id'> &
  Partial<Pick<ProvisioningClaims, 'unlimitedSince'>>;

/** Starts an entry that revokes every unlimited token that was issued up to a Unix time. */
export const unlimitedPrefix = 'unlimited:';

/** The entries with that prefix. A list can be long, and each report of a node looks its token up. */
const unlimitedEntries = new WeakMap<RevocationList, readonly string[]>();

/** The content of a new list. */
export const emptyRevocationList =
  '# Revoked provisioning tokens. Add one with: slipway token revoke TOKEN_FILE --revoked-tokens THIS_FILE\n';

// About 100,000 entries with their comments.
/** The `revoked_tokens` file. @limit all The start fails. A reload keeps the previous list. */
export const maxRevocationListBytes = 16 * 2 ** 20;

/** Returns the canonical form of an entry, or undefined if it is invalid. */
export function parseRevocationEntry(text: string): string | undefined {
  const fingerprint = /^sha256:\s*([0-9a-f]{64})$/i.exec(text)?.[1];
  if (fingerprint !== undefined) return `sha256:${fingerprint.toLowerCase()}`;
  const issuedBy = /^unlimited:\s*(\d{1,12})$/i.exec(text)?.[1];
  if (issuedBy !== undefined) return `${unlimitedPrefix}${Number(issuedBy)}`;
  const id = /^jti:\s*([!-"$-~]{1,256})$/i.exec(text)?.[1];
  return id === undefined ? undefined : `jti:${id}`;
}

export function isRevoked(list: RevocationList, token: TokenNames): boolean {
  return entriesFor(list, token).length > 0;
}

function entriesFor(list: RevocationList, { fingerprint, id, unlimitedSince }: TokenNames): string[] {
  const named = [`sha256:${fingerprint}`, `jti:${id}`].filter((entry) => list.has(entry));
  if (unlimitedSince === undefined) return named;
  const byTime = unlimitedEntries
    .getOrInsertComputed(list, () => [...list].filter((entry) => entry.startsWith(unlimitedPrefix)))
    .filter((entry) => unlimitedSince <= Number(entry.slice(unlimitedPrefix.length)));
  return [...named, ...byTime];
}

/** @throws RevocationListError */
export async function readRevocationList(path: string): Promise<RevocationList> {
  const entries = new Set<string>();
  await readEntries(path, entries);
  return entries;
}

/** Adds every valid entry, even if it then throws because of an invalid line. */
export async function readEntries(path: string, entries: Set<string>): Promise<void> {
  const text = await readTextFileAsync(path, maxRevocationListBytes, { regularOnly: true }).catch(
    (cause: unknown) => {
      throw new RevocationListError(`${path} ${describeReadError(cause)}`, { cause });
    },
  );
  let invalidLine: number | undefined;
  for (const [index, line] of text.split(/\r\n|[\r\n]/).entries()) {
    const content = (line.split('#', 1)[0] ?? '').trim();
    if (content === '') continue;
    const entry = parseRevocationEntry(content);
    if (entry === undefined) invalidLine ??= index + 1;
    else entries.add(entry);
  }
  if (invalidLine === undefined) return;
  throw new RevocationListError(
    `${path}, line ${invalidLine}: expected sha256:FINGERPRINT, jti:ID or unlimited:TIME; add a token with \`slipway token revoke\``,
  );
}

function describeReadError(error: unknown): string {
  if (error instanceof TextFileError) return error.message;
  if (errorCode(error) === 'ENOENT') return 'does not exist; if no token is revoked, create an empty file';
  return `cannot be read: ${messageOf(error)}`;
}

/** Returns when the file, or the link to it, last changed. Unlike mtime, ctime cannot be set to an earlier time by a copy. */
async function changeTimeOf(path: string, clock: Clock): Promise<number> {
  try {
    const [file, link] = await Promise.all([stat(path), lstat(path)]);
    return Math.min(Math.max(file.ctimeMs, link.ctimeMs), clock.now());
  } catch {
    return clock.now();
  }
}

export interface RevokedTokensOptions {
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

/** The file's current entries. While the file is missing or has an invalid line, entries are only added. */
export class RevokedTokens extends FilePoller {
  readonly #path: string;
  readonly #options: RevokedTokensOptions;
  #entries: RevocationList;
  /** The result of the last read, and the file's version before it. */
  #lastRead: RevocationList;
  #version: string;
  #earlyReads = 0;
  readonly #listedAt = new Map<string, number>();

  private constructor(path: string, version: string, entries: RevocationList, options: RevokedTokensOptions) {
    super(options.clock);
    this.#path = path;
    this.#version = version;
    this.#entries = entries;
    this.#lastRead = entries;
    this.#options = options;
    this.watch();
  }

  /**
   * Reads the file and starts polling it.
   *
   * @returns undefined if the setting is not set
   * @throws ConfigError if the file is unusable
   */
  static async open(
    path: string | undefined,
    options: RevokedTokensOptions,
  ): Promise<RevokedTokens | undefined> {
    if (path === undefined) return undefined;
    try {
      const file = new RevokedTokens(path, await versionOf(path), await readRevocationList(path), options);
      file.#add(file.entries, await changeTimeOf(path, options.clock));
      return file;
    } catch (cause) {
      if (!(cause instanceof RevocationListError)) throw cause;
      throw new ConfigError('the revoked tokens', [{ path: 'revoked_tokens', message: cause.message }], {
        cause,
      });
    }
  }

  has(token: TokenNames): boolean {
    return isRevoked(this.#entries, token);
  }

  /**
   * Returns undefined if the token is not listed. Entries have no time of their own, so the result is the time, in Unix
   * milliseconds, at which this process found the entry or, if it was there at start-up, at which the file had changed.
   */
  listedAt(token: TokenNames): number | undefined {
    const times = entriesFor(this.#entries, token).flatMap((entry) => this.#listedAt.get(entry) ?? []);
    return times.length === 0 ? undefined : Math.min(...times);
  }

  /** Like `refresh`, but removes no entry, because two polls in quick succession can find a file half rewritten. */
  async loadAdditions(): Promise<void> {
    this.#earlyReads += 1;
    await this.refresh();
    this.#earlyReads -= 1;
  }

  get entries(): RevocationList {
    return this.#entries;
  }

  /** Additions apply at once, and removals when a second poll finds the file unchanged. */
  protected async poll(): Promise<void> {
    const version = await versionOf(this.#path);
    if (version === '' || version !== this.#version) return await this.#read(version);
    if (this.#earlyReads > 0 || this.#entries === this.#lastRead) return;
    this.#entries = this.#lastRead;
    for (const entry of this.#listedAt.keys()) if (!this.#entries.has(entry)) this.#listedAt.delete(entry);
  }

  #add(entries: RevocationList, at: number): void {
    for (const entry of entries) this.#listedAt.getOrInsert(entry, at);
    this.#entries = new Set(this.#listedAt.keys());
  }

  async #read(version: string): Promise<void> {
    const { clock, log } = this.#options;
    const read = new Set<string>();
    const failure = await readEntries(this.#path, read).then(() => undefined, messageOf);
    // A file that is being rewritten lacks entries for a moment, and one typo must not hold up a revocation.
    if (read.size > 0) this.#add(read, clock.now());
    if (failure === undefined) {
      this.#lastRead = read;
      this.#version = version;
      this.setProblem(undefined);
      const fields = { event: 'revoked_tokens_reloaded', entries: this.#lastRead.size };
      log.info(fields, `revoked_tokens ${this.#path} has changed and was read again`);
    } else {
      const problem = `${failure}; the previous list stays in use, with any valid new entries`;
      if (this.setProblem(problem))
        log.warn({ event: 'revoked_tokens_invalid' }, `revoked_tokens: ${problem}`);
      this.#version = '';
    }
  }
}
