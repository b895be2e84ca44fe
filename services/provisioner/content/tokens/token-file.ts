// Reads the provisioning secrets from `token_file` and polls it, so that they can be rotated without a restart.

import type { Clock } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { FilePoller } from '../../../../shared/files/file-poller.ts';
import { maxFileBytes, readTextFile, readTextFileAsync } from '../../../../shared/files/text-file.ts';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.ts';
import { Secret } from '../../../../shared/trust/secret.ts';

/** The file is unreadable or invalid. The message never contains file content. */
export class TokenFileError extends Error {
  override readonly name = 'TokenFileError';
}

/**
 * Reads the secrets, one per line, newest first.
 *
 * @throws TokenFileError
 */
export function readTokenFile(path: string): readonly Secret[] {
  try {
    return parse(path, readTextFile(path, maxFileBytes.credential, { secret: true }));
  } catch (error) {
    throw toTokenFileError(path, error);
  }
}

export interface TokenFileOptions {
  readonly clock: Clock;
  readonly log: { warn(fields: object, message: string): void; info(fields: object, message: string): void };
}

/** The file's current secrets. Keeps the previous secrets while the file is unreadable or invalid. */
export class TokenFile extends FilePoller {
  readonly #path: string;
  readonly #options: TokenFileOptions;
  #tokens: readonly Secret[];
  /** The secrets from the last successful poll. */
  #lastRead: readonly Secret[];

  /** @param tokens the secrets that were read at startup */
  constructor(path: string, tokens: readonly Secret[], options: TokenFileOptions) {
    super(options.clock);
    this.#path = path;
    this.#tokens = tokens;
    this.#lastRead = tokens;
    this.#options = options;
    this.watch();
  }

  get current(): readonly Secret[] {
    return this.#tokens;
  }

  protected async poll(): Promise<void> {
    const { log } = this.#options;
    try {
      const text = await readTextFileAsync(this.#path, maxFileBytes.credential, { secret: true });
      const tokens = parse(this.#path, text);
      // A partly written secret looks valid, so wait until two polls in a row read the same content.
      if (isSame(tokens, this.#lastRead)) await this.#use(tokens);
      this.#lastRead = tokens;
      this.setProblem(undefined);
    } catch (error) {
      const { message } = toTokenFileError(this.#path, error);
      const problem = `${message}; the previous secrets stay in use. To withdraw them, write a new secret to the file`;
      if (this.setProblem(problem)) log.warn({ event: 'token_file_invalid' }, `token_file: ${problem}`);
    }
  }

  async #use(tokens: readonly Secret[]): Promise<void> {
    if (isSame(tokens, this.#tokens)) return;
    await warnIfWorldReadable('token_file', this.#path, this.#options.log);
    this.#tokens = tokens;
    this.#options.log.info(
      { event: 'token_file_reloaded' },
      `token_file ${this.#path} has changed and was read again`,
    );
  }
}

function parse(path: string, content: string): readonly Secret[] {
  const tokens = content
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  if (tokens.length === 0) throw new TokenFileError(`${path} contains no provisioning secret`);
  if (tokens.some(isJwt)) {
    throw new TokenFileError(
      `${path} contains a provisioning token; expected the token's secret (cht), which \`slipway token provisioning\` writes ` +
        'to FILE.secret',
    );
  }
  return tokens.map((value) => new Secret(value));
}

/** Detects a token pasted in place of its secret, which would otherwise fail every node with a wrong secret. */
function isJwt(line: string): boolean {
  return /^eyJ[\w-]*\.eyJ[\w-]*\.[\w-]+$/.test(line);
}

function isSame(left: readonly Secret[], right: readonly Secret[]): boolean {
  return left.length === right.length && left.every((one, index) => right[index]?.equals(one) === true);
}

function toTokenFileError(path: string, error: unknown): TokenFileError {
  if (error instanceof TokenFileError) return error;
  const why = messageOf(error);
  return new TokenFileError(`${path} cannot be read: ${why}`, { cause: error });
}
