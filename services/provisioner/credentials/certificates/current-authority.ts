// Tracks the CAs that a new TLS certificate would come with, so that nodes with other CAs can be listed as outdated.

import type { X509Certificate } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { Clock } from '../../../../shared/async/clock.js';
import { memoizeLast } from '../../../../shared/memoize-last.js';
import { authorityDigest, buildCertificatePath } from '../../../../shared/tls/certificate-chain.js';
import type { Signer } from './signer.js';

/** A slow server must not hold up a plan or an update. */
const maxWaitMs = 1_500;

export class CurrentAuthority {
  readonly #signer: Signer;
  readonly #clock: Pick<Clock, 'now'>;
  #digest: string | undefined;
  /** The digest of the CA that the signer last announced. */
  #announced: string | undefined;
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
    return this.#digest;
  }

  /** Returns the `authority` of a new certificate. A Vault role can use another CA than the one that Vault announces. */
  issuedBy(issuers: readonly X509Certificate[]): string {
    const digest = this.#digestOf(issuers);
    if (this.#signer.isRemote) this.#digest = digest;
    return digest;
  }

  async #lookUp(): Promise<void> {
    // An outage is reported when a certificate is needed.
    const announced = await this.#signer.authorities().then(this.#digestOfUnordered, () => undefined);
    if (announced === undefined || announced === this.#announced) return;
    this.#announced = announced;
    this.#digest = announced;
  }

  readonly #digestOfUnordered = memoizeLast(
    (all: readonly X509Certificate[]) => all[0] && this.#digestOf(buildCertificatePath(all[0], all)),
  );

  #digestOf(chain: readonly X509Certificate[]): string {
    return authorityDigest([...chain, ...(this.#signer.otherRoots ?? [])].map(String));
  }
}
