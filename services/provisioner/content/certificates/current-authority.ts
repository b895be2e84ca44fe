// Tracks the CAs that a new TLS certificate would come with, so that nodes with other CAs can be listed as outdated.

import type { X509Certificate } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { Clock } from '../../../../shared/async/clock.ts';
import { memoizeLast } from '../../../../shared/memoize-last.ts';
import { authorityDigest } from '../../../../shared/tls/certificate-chain.ts';
import type { Signer } from './signer.ts';

/** A slow server must not hold up a plan or an update. */
const maxWaitMs = 1_500;

export class CurrentAuthority {
  readonly #signer: Signer;
  readonly #clock: Pick<Clock, 'now'>;
  #chain: readonly X509Certificate[] | undefined;
  #lookup: { readonly at: number; readonly done: Promise<unknown> } | undefined;

  constructor(signer: Signer, clock: Pick<Clock, 'now'>) {
    this.#signer = signer;
    this.#clock = clock;
  }

  /**
   * Returns the `authority` of the next certificate, or undefined if the signer has never answered. Never rejects.
   *
   * @param maxAgeMs how long the answer of a remote signer is reused
   */
  async get(maxAgeMs: number): Promise<string | undefined> {
    const now = this.#clock.now();
    if (!this.#signer.isRemote) await this.#lookUp();
    else if (this.#lookup === undefined || Math.abs(now - this.#lookup.at) >= maxAgeMs)
      this.#lookup = {
        at: now,
        done: Promise.race([this.#lookUp(), setTimeout(maxWaitMs, undefined, { ref: false })]),
      };
    await this.#lookup?.done;
    const chain = this.#signer.chain ?? this.#chain;
    return chain?.length ? this.digestOf(chain) : undefined;
  }

  /** Returns the `authority` of a certificate with these issuers. */
  readonly digestOf = memoizeLast((chain: readonly X509Certificate[]): string =>
    authorityDigest([...chain, ...(this.#signer.otherRoots ?? [])].map(String)),
  );

  async #lookUp(): Promise<void> {
    // The periodic probe reports an outage.
    this.#chain = await this.#signer.authorities().catch(() => this.#chain);
  }
}
