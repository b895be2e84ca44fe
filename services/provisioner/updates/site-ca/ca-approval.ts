// Stores which node and SSH host CAs an operator has approved. A changed CA file starts renewals only once it is
// approved, because one wrong file would otherwise reach the whole fleet.

import { isDeepStrictEqual } from 'node:util';
import type { Clock, Timer } from '../../../../shared/async/clock.js';
import type { CredentialKind } from '../../../../shared/model/installation.js';
import type { Issuer } from '../../content/certificates/issuer.js';
import {
  type Approval,
  type Approvals,
  approvalsSchema,
  approvedKinds,
  laterApprovals,
} from '../../model/ca-approvals.js';
import type { Authorities } from '../../model/update-changes.js';
import type { KeyedStore } from '../../state/store/keyed-store.js';

const space = 'site';
const key = 'approved-cas';

export type ApprovedCas = Partial<Record<CredentialKind, Approval>>;

export interface CaApprovalOptions {
  readonly store: Pick<KeyedStore, 'get' | 'put'>;
  readonly issuer: Pick<Issuer, 'authorities'> | undefined;
  /** Returns the copies of approvals in the site's files. */
  readonly readCopies?: () => readonly Approvals[];
  readonly pollIntervalMs?: number | undefined;
  readonly clock: Clock;
}

export class CaApproval {
  /** The approved CAs that this member has loaded, as of the last poll. */
  current: ApprovedCas = {};
  readonly #options: CaApprovalOptions;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: CaApprovalOptions) {
    this.#options = options;
  }

  /** Polls until it is closed, because another member may store the approval. Never rejects. */
  async start(): Promise<void> {
    const { clock, pollIntervalMs = 2_000 } = this.#options;
    // A renewal needs the store too, and the store reports its own outages.
    await this.#reinstate().catch(() => {});
    this.current = await this.#inForce().catch(() => ({}));
    if (!this.#isClosed) this.#timer = clock.setTimer(pollIntervalMs, () => void this.start());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Returns the old and the new SSH host CA during a rotation. @throws the store's error */
  async sshTrusted(): Promise<string[]> {
    return (await this.#read()).stored.sshTrusted;
  }

  /** Keeps the approval of a kind without a value. Returns false if nothing changed. @throws the store's error */
  async approve(authorities: Authorities, sshTrusted: string[]): Promise<boolean> {
    const { store, clock } = this.#options;
    const { stored, ifVersion } = await this.#read();
    const next = { ...stored, ...(authorities.SSH_HOST_CERTIFICATE && { sshTrusted }) };
    for (const kind of approvedKinds) {
      const authority = authorities[kind];
      if (authority && authority !== stored[kind]?.authority) next[kind] = { authority, since: clock.now() };
    }
    if (JSON.stringify(next) === JSON.stringify(stored)) return false;
    const { status } = await store.put(space, key, next, { ifVersion });
    if (status !== 'OK') throw new Error('another call changed it at the same time');
    this.current = await this.#inForce();
    return true;
  }

  /** Writes back the approvals of the loaded CAs that a restore has undone. The next poll retries after a conflict. */
  async #reinstate(): Promise<void> {
    const { store, issuer, readCopies } = this.#options;
    const copies = readCopies?.() ?? [];
    if (copies.length === 0) return;
    const loaded = await issuer?.authorities(Number.POSITIVE_INFINITY);
    const { stored, ifVersion } = await this.#read();
    const next = copies
      .filter((copy) => kindsInForce(copy, loaded).length > 0)
      .reduce(laterApprovals, stored);
    if (!isDeepStrictEqual(next, stored)) await store.put(space, key, next, { ifVersion });
  }

  async #inForce(): Promise<ApprovedCas> {
    const { stored, ifVersion } = await this.#read();
    if (ifVersion === null) return {};
    // Vault's CA is never rotated here, so any earlier answer from it will do.
    const loaded = await this.#options.issuer?.authorities(Number.POSITIVE_INFINITY);
    return Object.fromEntries(kindsInForce(stored, loaded).map((kind) => [kind, stored[kind]]));
  }

  async #read() {
    const entry = await this.#options.store.get(space, key);
    return { stored: approvalsSchema.parse(entry?.value ?? {}), ifVersion: entry?.version ?? null };
  }
}

function kindsInForce(
  approvals: Approvals,
  loaded: Authorities | undefined,
): (typeof approvedKinds)[number][] {
  return approvedKinds.filter(
    (kind) => approvals[kind] !== undefined && approvals[kind].authority === loaded?.[kind],
  );
}
