// Keeps a bounded list of the operators' certificates that the site has issued or seen. Calls change only memory, and
// a background sync merges that with the keyed store in both directions.
//
// The member that creates a certificate's stored entry emits its event. The audit trail therefore has each certificate
// once, however the site learns of it, and however often it is reported.

import type { RevokedKeys } from '../../../../shared/tls/revoked-keys.ts';
import {
  idOf,
  laterUsed,
  listedAfterExpiryMs,
  type OperatorCertificate,
  operatorCertificateSchema,
  reliedOn,
} from '../../model/operator-certificate.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { Space, type Versioned } from '../../state/store/space.ts';

export interface KnownCertificatesOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly store: KeyedStore;
  readonly revoked: Pick<RevokedKeys, 'has'>;
  /** Default: {@link maxOperatorCertificates}. */
  readonly limit?: number;
}

/**
 * The operators' certificates that are listed.
 * @limit credentials Those that expire first are dropped, and `operator list` and `operator revoke` report the gap.
 */
const maxOperatorCertificates = 5_000;

/** The event's `by` if no caller has reported the certificate. */
const unknownIssuer = 'the site CA';

const syncIntervalMs = 10_000;
/** An open stream uses its certificate every second, so a later use is stored only once the stored one is this old. */
const useWriteIntervalMs = 5 * 60_000;

export class KnownCertificates {
  readonly #options: KnownCertificatesOptions;
  readonly #limit: number;
  readonly #stored: Space<OperatorCertificate>;
  /** By {@link idOf}. */
  readonly #all = new Map<string, OperatorCertificate>();
  /** The first caller who reported each of those certificates. */
  readonly #reporters = new Map<string, string>();
  /** Monotonic milliseconds. */
  #syncAt = Number.NEGATIVE_INFINITY;
  #running: Promise<unknown> = Promise.resolve();
  #queued: Promise<void> | undefined;

  constructor(options: KnownCertificatesOptions) {
    this.#options = options;
    this.#stored = new Space(options.store, 'operator-certificates', operatorCertificateSchema);
    this.#limit = options.limit ?? maxOperatorCertificates;
  }

  get all(): OperatorCertificate[] {
    return [...this.#all.values()];
  }

  /** The number of certificates that are unexpired or relied on. At the limit, others may have been dropped. */
  get size(): { readonly used: number; readonly limit: number } {
    const now = this.#options.clock.now();
    const relied = this.#reliedOn();
    const needed = this.all.filter((each) => each.expiresAt >= now || relied.has(each));
    return { used: needed.length, limit: this.#limit };
  }

  /** Adds a certificate or its later use, without I/O. @param by the caller who reports it */
  add(certificate: OperatorCertificate, by?: string): void {
    const id = idOf(certificate);
    if (by !== undefined) this.#reporters.getOrInsert(id, by);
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
    this.#syncAt = this.#options.clock.monotonic() + syncIntervalMs;
    const stored = await this.#load();
    this.#prune();
    for (const [id, { version }] of stored)
      if (!this.#all.has(id)) await this.#stored.at(id).deleteIf(version);
    for (const [id, certificate] of [...this.#all]) {
      const entry = stored.get(id);
      if (entry !== undefined && !this.#isOutdated(entry.value, certificate)) continue;
      if (entry === undefined) await this.#create(id, certificate);
      else
        await this.#stored
          .at(id)
          .update((current) => current && { ...current, ...laterUsed(certificate, current) });
    }
  }

  async #create(id: string, certificate: OperatorCertificate): Promise<void> {
    if (!(await this.#stored.at(id).create(certificate))) return;
    const { name: holder, role, keyHash, expiresAt } = certificate;
    const by = this.#reporters.get(id) ?? unknownIssuer;
    this.#options.events.publish({ type: 'OPERATOR_ADDED', by, holder, role, keyHash, expiresAt });
  }

  /** Merges the stored certificates into memory, and returns them. It skips an unreadable entry. */
  async #load(): Promise<Map<string, Versioned<OperatorCertificate>>> {
    const stored = new Map<string, Versioned<OperatorCertificate>>();
    for await (const { key, value, version } of this.#stored.entries()) {
      if (value === undefined) continue;
      stored.set(key, { value, version });
      this.#merge(key, value);
    }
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

  /** Evicts obsolete and excess certificates in a fixed order, so that no member restores an entry that another deleted. */
  #prune(): void {
    const keepFrom = this.#options.clock.now() - listedAfterExpiryMs;
    const latestFirst = [...this.#all].sort(
      ([oneId, one], [otherId, other]) => other.expiresAt - one.expiresAt || (oneId < otherId ? -1 : 1),
    );
    const relied = this.#reliedOn();
    let kept = 0;
    for (const [id, certificate] of latestFirst) {
      const isNeeded = certificate.expiresAt >= keepFrom || relied.has(certificate);
      if (isNeeded && kept < this.#limit) kept += 1;
      else {
        this.#all.delete(id);
        this.#reporters.delete(id);
      }
    }
  }

  #reliedOn(): ReadonlySet<OperatorCertificate> {
    return new Set(reliedOn(this.all.filter(({ keyHash }) => !this.#options.revoked.has(keyHash))));
  }
}

function isFirstUse(certificate: OperatorCertificate, known: OperatorCertificate): boolean {
  return certificate.lastUsedAt !== undefined && known.lastUsedAt === undefined;
}
