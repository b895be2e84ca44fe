// Reads the provisioning token from --jwt-file, and reloads it for each boot.

import { messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';

export interface NodeToken {
  readonly text: Secret;
  /** The token's `cht` claim, or the content of --secret-file. Without a secret, any proof is accepted. */
  readonly secret: Secret | undefined;
  /** The token's `chpd` claim. */
  readonly provisioningByDefault: boolean;
  /** Hex SHA-256 of discovery's CA certificate. Empty if the token has none. */
  readonly caSha256: string;
  /** Hex SHA-256 of that CA's public key. Empty if the token has none. */
  readonly caKeySha256: string;
  /** Unix seconds. Undefined if the token does not expire. */
  readonly expiresAt: number | undefined;
}

export class TokenFile {
  readonly #path: string;
  readonly #secret: Secret | undefined;
  readonly #warn: (message: string) => void;
  readonly #onLoad: (token: NodeToken) => void;
  #last: NodeToken;
  #lastWarning = '';

  private constructor(
    path: string,
    secret: Secret | undefined,
    warn: (message: string) => void,
    onLoad: (token: NodeToken) => void,
  ) {
    this.#onLoad = onLoad;
    this.#path = path;
    this.#secret = secret;
    this.#warn = warn;
    this.#last = noToken;
  }

  /**
   * @param secret the content of --secret-file
   * @param warn called if the file later becomes unreadable or invalid
   * @param onLoad called for the first token and for each changed one
   * @throws StartError if the file is unreadable or invalid now
   */
  static open(
    path: string,
    secret: Secret | undefined,
    warn: (message: string) => void,
    onLoad: (token: NodeToken) => void = () => {},
  ): TokenFile {
    const file = new TokenFile(path, secret, warn, onLoad);
    file.#last = file.#read();
    return file;
  }

  /** Rereads the file and returns its token. Returns the last valid token if the file is unusable. */
  current(): NodeToken {
    try {
      this.#last = this.#read();
      this.#lastWarning = '';
    } catch (error) {
      if (!(error instanceof StartError)) throw error;
      this.#warnOnce(error.message);
    }
    return this.#last;
  }

  /** Suppresses repeats, because every boot would report the same problem. */
  #warnOnce(message: string): void {
    if (message === this.#lastWarning) return;
    this.#lastWarning = message;
    this.#warn(`${message}; keeping the previous token`);
  }

  #read(): NodeToken {
    const text = readText('jwt-file', this.#path);
    if (text === this.#last.text.reveal()) return this.#last;
    const claims = parse(this.#path, text);
    const fileSecret = this.#secret;
    if (
      fileSecret !== undefined &&
      claims.secret !== undefined &&
      claims.secret.reveal() !== fileSecret.reveal()
    ) {
      throw new StartError(
        `--jwt-file ${this.#path}: its secret (cht) differs from --secret-file; omit --secret-file, or make ` +
          'them match',
      );
    }
    const token = {
      text: new Secret(text),
      secret: claims.secret ?? fileSecret,
      provisioningByDefault: claims.provisioningByDefault ?? false,
      caSha256: claims.caSha256,
      caKeySha256: claims.caKeySha256,
      expiresAt: claims.expiresAt,
    };
    this.#onLoad(token);
    return token;
  }
}

/** A placeholder that never matches a file, because empty files are rejected. */
const noToken: NodeToken = {
  text: new Secret(''),
  secret: undefined,
  provisioningByDefault: false,
  caSha256: '',
  caKeySha256: '',
  expiresAt: undefined,
};

/**
 * Reads the file that a flag specifies. Reads synchronously, because every boot does this and using the
 * thread pool would cost more than the read.
 *
 * @returns the trimmed text, which is never empty
 * @throws StartError
 */
export function readText(flag: string, path: string): string {
  let text: string;
  try {
    text = readTextFile(path, flag === 'ca' ? maxFileBytes.tls : maxFileBytes.credential, {
      secret: flag === 'secret-file',
    });
  } catch (cause) {
    throw new StartError(`--${flag} ${path} cannot be read: ${messageOf(cause)}`, { cause });
  }
  if (text.trim() === '') throw new StartError(`--${flag} ${path} is empty`);
  return text.trim();
}

function parse(path: string, text: string) {
  try {
    return readProvisioningToken(text);
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new StartError(
      `--jwt-file ${path} does not contain a provisioning token: ${error.message}; create one with slipway token ` +
        'provisioning',
    );
  }
}
