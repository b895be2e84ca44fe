// Loads the key and chain token that sign server tokens. The files are checked for each node, so they can be rotated
// without a restart.

import type { Clock } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { FilePoller } from '../../../../shared/files/file-poller.ts';
import { versionOf } from '../../../../shared/files/file-version.ts';
import { maxFileBytes, readTextFileAsync } from '../../../../shared/files/text-file.ts';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.ts';
import { createServerTokenIssuer, type ServerTokenIssuer } from '../../../../shared/trust/server-token.ts';
import { TrustError } from '../../../../shared/trust/trust-error.ts';

export interface SigningPaths {
  readonly key: string;
  /** Undefined if the key is the organisation's own key. */
  readonly token: string | undefined;
  /** The jwt_verify_cert setting, which the key must differ from. */
  readonly verificationKey?: string | undefined;
}

/** The setting whose file cannot be used. */
export type SigningSetting = 'jwt_signing_key' | 'jwt_signing_token';

export type SigningState =
  | { readonly kind: 'USABLE'; readonly issuer: ServerTokenIssuer }
  /** `why` is a human-readable message that starts with the file's path. */
  | { readonly kind: 'UNUSABLE'; readonly setting: SigningSetting; readonly why: string };

/** Provides the current signing credentials. */
export interface SigningSource {
  /** Never rejects. */
  current(): Promise<SigningState>;
}

export interface SigningFilesOptions {
  readonly clock: Clock;
  readonly log: SigningLog;
}

/** The subset of a pino logger that SigningFiles uses. */
export interface SigningLog {
  warn(fields: object, message: string): void;
  info(fields: object, message: string): void;
}

interface Content {
  readonly key: string;
  readonly token: string | undefined;
  readonly version: string;
}

/** Server tokens cannot outlive the signing token, so they would be useless with less time left. */
const minValiditySeconds = 60;

/** The poll interval, which detects problems while no node is being provisioned. */
const pollIntervalMs = 10_000;

/** The issuer from the last successful load. */
interface Signer {
  readonly issuer: ServerTokenIssuer;
  /** Identifies the file versions that were loaded. Empty forces a reload. */
  readonly version: string;
}

export class SigningFiles extends FilePoller implements SigningSource {
  readonly #paths: SigningPaths;
  readonly #options: SigningFilesOptions;
  #last: Signer | undefined;
  #loading: Promise<SigningState> | undefined;
  #lastSeen: SigningState | undefined;
  /** The file versions whose permissions were last checked. */
  #checkedVersion = '';

  constructor(paths: SigningPaths, options: SigningFilesOptions) {
    super(options.clock, pollIntervalMs);
    this.#paths = paths;
    this.#options = options;
  }

  /** The expiry of the last loaded signing token in Unix seconds; undefined if there is none. */
  get expiresAt(): number | undefined {
    return this.#last?.issuer.expiresAt;
  }

  /** The result of the last call to current(); undefined before the first. */
  get lastSeen(): SigningState | undefined {
    return this.#lastSeen;
  }

  protected async poll(): Promise<void> {
    // Force a reload, in case the file metadata does not reflect a change.
    if (this.#last !== undefined) this.#last = { ...this.#last, version: '' };
    await this.current();
  }

  /** Loads the files. Logs each new problem once, and logs the recovery. */
  async current(): Promise<SigningState> {
    // Concurrent callers share one load.
    this.#loading ??= this.load().finally(() => {
      this.#loading = undefined;
    });
    const state = await this.#loading;
    this.#lastSeen = state;
    const { log } = this.#options;
    const why = state.kind === 'UNUSABLE' ? `${state.setting} ${state.why}` : undefined;
    if (!this.setProblem(why)) return state;
    if (why !== undefined) {
      log.warn(
        { event: 'signing_unavailable' },
        `server tokens cannot be signed: ${why}; runs wait until they can`,
      );
    } else {
      log.info({ event: 'signing_restored' }, 'server tokens can be signed again');
    }
    return state;
  }

  /** Loads the files without logging a failure. Reuses the cached issuer if they have not changed. */
  async load(): Promise<SigningState> {
    const { key: keyPath, token: tokenPath, verificationKey } = this.#paths;
    const now = this.#options.clock.now() / 1000;
    // Get the version before reading, so that the next load detects a concurrent write.
    const version = await (tokenPath === undefined ? versionOf(keyPath) : versionOf(keyPath, tokenPath));
    if (version !== '' && version === this.#last?.version) return this.#checkExpiry(this.#last.issuer, now);
    const [key, token] = await Promise.all([
      readText(keyPath),
      tokenPath === undefined ? undefined : readText(tokenPath),
    ]);
    if (typeof key !== 'string') return unusable('jwt_signing_key', keyPath, key.why);
    if (verificationKey !== undefined && (await isSameKeyText(keyPath, verificationKey))) {
      const why =
        'is the same as jwt_verify_cert; jwt_signing_key must be the private key (for ed25519 in hex, the seed) ' +
        'and jwt_verify_cert the public key';
      return unusable('jwt_signing_key', keyPath, why);
    }
    if (version !== this.#checkedVersion)
      await warnIfWorldReadable('jwt_signing_key', keyPath, this.#options.log);
    this.#checkedVersion = version;
    if (token === undefined || typeof token === 'string')
      return this.#createIssuer({ key, token, version }, now);
    return unusable('jwt_signing_token', tokenPath ?? '', token.why);
  }

  #createIssuer({ key, token, version }: Content, now: number): SigningState {
    try {
      const issuer = createServerTokenIssuer(key, token, now);
      this.#last = { issuer, version };
      return this.#checkExpiry(issuer, now);
    } catch (error) {
      // Unexpected errors also make runs wait instead of failing them all.
      const why = error instanceof TrustError ? error.message : 'it cannot be used';
      return this.#attributeFailure(key, why, now);
    }
  }

  #checkExpiry(issuer: ServerTokenIssuer, now: number): SigningState {
    const left = (issuer.expiresAt ?? Number.POSITIVE_INFINITY) - now;
    if (left >= minValiditySeconds) return { kind: 'USABLE', issuer };
    const when = left > 0 ? 'expires within a minute' : 'has expired';
    return unusable('jwt_signing_token', this.#paths.token ?? '', `it ${when}; renew it`);
  }

  /** Attributes a failure to the key if the key also fails without the token, and otherwise to the token. */
  #attributeFailure(key: string, why: string, now: number): SigningState {
    const { key: keyPath, token: tokenPath } = this.#paths;
    if (tokenPath === undefined) return unusable('jwt_signing_key', keyPath, why);
    try {
      createServerTokenIssuer(key, undefined, now);
      return unusable('jwt_signing_token', tokenPath, why);
    } catch {
      return unusable('jwt_signing_key', keyPath, why);
    }
  }
}

/**
 * Compares two keys, each a file or inline text. A hex seed and a hex public key look alike, and tokens signed with
 * the public key by mistake could not be verified.
 */
export async function isSameKeyText(...settings: [string, string]): Promise<boolean> {
  const [one, other] = await Promise.all(
    settings.map(async (setting) => {
      const text = await readTextFileAsync(setting, maxFileBytes.credential).catch(() => setting);
      return text.trim().toLowerCase();
    }),
  );
  return one === other;
}

function unusable(setting: SigningSetting, path: string, why: string): SigningState {
  return { kind: 'UNUSABLE', setting, why: `${path}: ${why}` };
}

async function readText(path: string): Promise<string | { readonly why: string }> {
  try {
    return await readTextFileAsync(path, maxFileBytes.credential);
  } catch (error) {
    return { why: `cannot be read: ${messageOf(error)}` };
  }
}
