// Holds the client keys that a service refuses. A holder can alter a certificate's hash, but not that of its key.

import type { RevocationList, RevokedTokens } from '../trust/revoked-tokens.ts';

export class RevokedKeys {
  /** The keys that were revoked through the API. None is ever removed. */
  readonly published = new Set<string>();
  readonly #file: Pick<RevokedTokens, 'entries'> | undefined;
  #filtered: { entries: RevocationList | undefined; size: number; rest: RevocationList } | undefined;

  /** @param file `revoked_tokens`, which works while no provisioner is running */
  constructor(file?: Pick<RevokedTokens, 'entries'>) {
    this.#file = file;
  }

  /** The file's other entries. Members share the published keys, so their files may differ in those. */
  get onlyInFile(): RevocationList {
    const [entries, { size }] = [this.#file?.entries, this.published];
    if (this.#filtered?.size !== size || this.#filtered.entries !== entries) {
      const rest = new Set(entries);
      for (const keyHash of this.published) rest.delete(`sha256:${keyHash}`);
      this.#filtered = { entries, size, rest };
    }
    return this.#filtered.rest;
  }

  has(keyHash: string): boolean {
    return this.published.has(keyHash) || this.#file?.entries.has(`sha256:${keyHash}`) === true;
  }
}
