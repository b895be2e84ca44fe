// Looks up whether a provisioning token is revoked, in the store or in `revoked_tokens`, and since when.

import type { RevokedTokens, TokenNames } from './revoked-tokens.ts';

export type RevocationFile = Pick<RevokedTokens, 'listedAt' | 'loadAdditions'>;

export interface TokenRevocation {
  /** Unix milliseconds. */
  readonly at: number;
  readonly message: string;
}

export class TokenRevocations {
  /** The fingerprints that were revoked through the API. None is ever removed. */
  readonly stored = new Set<string>();
  readonly #storedAt = new Map<string, number>();
  readonly #file: RevocationFile | undefined;

  constructor(file?: RevocationFile) {
    this.#file = file;
  }

  /** Adds a stored revocation. @param at Unix milliseconds */
  add(fingerprint: string, at: number): void {
    if (!this.stored.has(fingerprint)) this.#storedAt.set(fingerprint, at);
    this.stored.add(fingerprint);
  }

  /** Returns the token's earliest revocation, or undefined if it has none. */
  find(token: TokenNames): TokenRevocation | undefined {
    // Discovery receives the fingerprints without their times.
    const storedAt = this.#storedAt.get(token.fingerprint) ?? Number.POSITIVE_INFINITY;
    const listedAt = this.#file?.listedAt(token);
    if (listedAt !== undefined)
      return { at: Math.min(listedAt, storedAt), message: 'the token is listed in revoked_tokens' };
    if (!this.stored.has(token.fingerprint)) return undefined;
    return { at: storedAt, message: 'the token is on the revocation list (see "slipway token list")' };
  }

  /** Loads the file's new entries without waiting for the next poll. Never rejects. */
  async refresh(): Promise<void> {
    await this.#file?.loadAdditions();
  }
}
