// Keeps a bounded list of the operators' certificates that the site has issued or seen. Calls change only memory, and
// a background sync merges that with the keyed store in both directions.

import type { Clock } from '../../../../shared/async/clock.js';
import {
  idOf,
  laterUsed,
  listedAfterExpiryMs,
  type OperatorCertificate,
  operatorCertificateSchema,
} from '../../model/operator-certificate.js';
import type { KeyedEntry, KeyedStore } from '../../state/store/keyed-store.js';

export interface KnownCertificatesOptions {
  readonly store: Pick<KeyedStore, 'list' | 'put' | 'delete'>;
  readonly clock: Clock;
  /** Default: {@link maxOperatorCertificates}. */
  readonly limit?: number;
}

/** Above it, the certificates that expire first are dropped. */
const maxOperatorCertificates = 5_000;

const space = 'operator-certificates';
const pageSize = 1_000;
const syncIntervalMs = 10_000;
/** An open stream uses its certificate every second, so a later use is stored only once the stored one is this old. */
const useWriteIntervalMs = 5 * 60_000;

export class KnownCertificates {
  readonly #options: KnownCertificatesOptions;
  readonly #limit: number;
  /** By {@link idOf}. */
  readonly #all = new Map<string, OperatorCertificate>();
  /** Monotonic milliseconds. */
  #syncAt = Number.NEGATIVE_INFINITY;
  #running: Promise<unknown> = Promise.resolve();
  #queued: Promise<void> | undefined;

  constructor(options: KnownCertificatesOptions) {
    this.#options = options;
    this.#limit = options.limit ?? maxOperatorCertificates;
  }

  get all(): OperatorCertificate[] {
    return [...this.#all.values()];
  }

  /** The number of unexpired certificates. At the limit, others may have been dropped. */
  get size(): { readonly used: number; readonly limit: number } {
    const now = this.#options.clock.now();
    return { used: this.all.filter(({ expiresAt }) => expiresAt >= now).length, limit: this.#limit };
  }

  /** Adds a certificate or its later use, without I/O. */
  add(certificate: OperatorCertificate): void {
    const id = idOf(certificate);
    const known = this.#all.get(id);
    if (known === undefined || isFirstUse(certificate, known)) this.#syncAt = Number.NEGATIVE_INFINITY;
    this.#merge(id, certificate);
    // The margin keeps a large batch from sorting the list for each certificate.
    if (this.#all.size > this.#limit * 1.1) this.#prune();
  }

  /** Syncs after a new certificate or a first use, and otherwise every ten seconds. @throws the store's error */
  async poll(): Promise<void> {
    if (this.#options.clock.monotonic() >= this.#syncAt) await this.sync();
  }

  /** Resolves when everything that was added before the call is stored. Callers share a pass. @throws the store's error */
  sync(): Promise<void> {
    if (this.#queued !== undefined) return this.#queued;
    const pass = this.#running.then(() => {
      this.#queued = undefined;
      return this.#syncOnce();
    });
    this.#queued = pass;
    this.#running = pass.catch(() => {});
    return pass;
  }

  async #syncOnce(): Promise<void> {
    const { store, clock } = this.#options;
    this.#syncAt = clock.monotonic() + syncIntervalMs;
    const stored = await this.#load();
    this.#prune();
    for (const [id, { version }] of stored) if (!this.#all.has(id)) await store.delete(space, id, version);
    for (const [id, certificate] of [...this.#all]) {
      const entry = stored.get(id);
      if (entry !== undefined && !this.#isOutdated(entry.certificate, certificate)) continue;
      // After a conflict, another member has stored the certificate, and the next pass adds this use.
      await store.put(space, id, certificate, { ifVersion: entry?.version ?? null });
    }
  }

  /** Merges the stored certificates into memory, and returns them. It skips an unreadable entry. */
  async #load(): Promise<Map<string, { certificate: OperatorCertificate; version: string }>> {
    const stored = new Map<string, { certificate: OperatorCertificate; version: string }>();
    let page: KeyedEntry[] = [];
    do {
      page = await this.#options.store.list(space, page.at(-1)?.key ?? '', pageSize);
      for (const { key, value, version } of page) {
        const certificate = operatorCertificateSchema.safeParse(value).data;
        if (certificate === undefined) continue;
        stored.set(key, { certificate, version });
        this.#merge(key, certificate);
      }
    } while (page.length === pageSize);
    return stored;
  }

  #merge(id: string, certificate: OperatorCertificate): void {
    this.#all.set(id, laterUsed(this.#all.get(id) ?? certificate, certificate));
  }

  #isOutdated(stored: OperatorCertificate, current: OperatorCertificate): boolean {
    const { lastUsedAt = 0 } = stored;
    const isLater = (current.lastUsedAt ?? 0) > lastUsedAt;
    return isLater && this.#options.clock.now() - lastUsedAt >= useWriteIntervalMs;
  }

  /** Evicts long-expired and excess certificates in a fixed order, so that no member restores an entry that another deleted. */
  #prune(): void {
    const keepFrom = this.#options.clock.now() - listedAfterExpiryMs;
    const latestFirst = [...this.#all].sort(
      ([oneId, one], [otherId, other]) => other.expiresAt - one.expiresAt || (oneId < otherId ? -1 : 1),
    );
    for (const [index, [id, { expiresAt }]] of latestFirst.entries())
      if (index >= this.#limit || expiresAt < keepFrom) this.#all.delete(id);
  }
}

function isFirstUse(certificate: OperatorCertificate, known: OperatorCertificate): boolean {
  return certificate.lastUsedAt !== undefined && known.lastUsedAt === undefined;
}
