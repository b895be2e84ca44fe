// Stores which node and SSH host CAs an operator has approved. A changed CA file starts renewals only once it is
// approved, because one wrong file would otherwise reach the whole fleet.

import { isDeepStrictEqual } from 'node:util';
import { repeat } from '../../../../shared/async/repeat.ts';
import type { CredentialKind } from '../../../../shared/model/installation.ts';
import type { Issuer } from '../../content/certificates/issuer.ts';
import {
  type Approval,
  type Approvals,
  approvalsSchema,
  approvedKinds,
  laterApprovals,
} from '../../model/ca-approvals.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Authorities } from '../../model/update-changes.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, siteEntry } from '../../state/store/space.ts';

const noApprovals: Approvals = { sshTrusted: [] };

export type ApprovedCas = Partial<Record<CredentialKind, Approval>>;

export interface CaApprovalOptions extends Pick<Runtime, 'clock' | 'signal'> {
  readonly store: KeyedStore;
  readonly issuer: Pick<Issuer, 'authorities'> | undefined;
  /** Returns the copies of approvals in the site's files. */
  readonly readCopies?: () => readonly Approvals[];
  readonly pollIntervalMs?: number | undefined;
}

export class CaApproval {
  /** The approved CAs that this member has loaded, as of the last poll. */
  current: ApprovedCas = {};
  readonly #options: CaApprovalOptions;
  readonly #entry: Entry<Approvals>;

  constructor(options: CaApprovalOptions) {
    this.#options = options;
    this.#entry = siteEntry(options.store, 'approved-cas', approvalsSchema);
  }

  /** Polls, because another member may store the approval. */
  start(): void {
    void repeat(this.#options, { everyMs: this.#options.pollIntervalMs ?? 2_000 }, () => this.poll());
  }

  /** Never rejects. A renewal needs the store too, and the store reports its own outages. */
  async poll(): Promise<void> {
    await this.#reinstate().catch(() => {});
    this.current = await this.#inForce().catch(() => ({}));
  }

  /** Returns the old and the new SSH host CA during a rotation. @throws the store's error */
  async sshTrusted(): Promise<string[]> {
    return (await this.#entry.get())?.sshTrusted ?? [];
  }

  /** Keeps the approval of a kind without a value. Returns false if nothing changed. @throws the store's error */
  async approve(authorities: Authorities, sshTrusted: string[]): Promise<boolean> {
    const { clock } = this.#options;
    const { value: stored = noApprovals, version } = (await this.#entry.read()) ?? {};
    const next = { ...stored, ...(authorities.SSH_HOST_CERTIFICATE && { sshTrusted }) };
    for (const kind of approvedKinds) {
      const authority = authorities[kind];
      if (authority && authority !== stored[kind]?.authority) next[kind] = { authority, since: clock.now() };
    }
    if (JSON.stringify(next) === JSON.stringify(stored)) return false;
    if (!(await this.#entry.write(next, version)))
      throw new Error('another call changed it at the same time');
    this.current = await this.#inForce();
    return true;
  }

  /** Writes back the approvals of the loaded CAs that a restore has undone. */
  async #reinstate(): Promise<void> {
    const { issuer, readCopies } = this.#options;
    const copies = readCopies?.() ?? [];
    if (copies.length === 0) return;
    const loaded = await issuer?.authorities({ maxAgeMs: Number.POSITIVE_INFINITY });
    const inForce = copies.filter((copy) => kindsInForce(copy, loaded).length > 0);
    await this.#entry.update((stored = noApprovals) => {
      const next = inForce.reduce(laterApprovals, stored);
      return isDeepStrictEqual(next, stored) ? undefined : next;
    });
  }

  async #inForce(): Promise<ApprovedCas> {
    const stored = await this.#entry.get();
    if (stored === undefined) return {};
    // Vault's CA is never rotated here, so any earlier answer from it will do.
    const loaded = await this.#options.issuer?.authorities({ maxAgeMs: Number.POSITIVE_INFINITY });
    return Object.fromEntries(kindsInForce(stored, loaded).map((kind) => [kind, stored[kind]]));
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
