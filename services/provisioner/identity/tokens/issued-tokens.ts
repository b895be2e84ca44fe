// Issues limited tokens, and keeps a bounded list of those and of the tokens that commands report. The store holds their
// terms, but never a token.

import * as z from 'zod';
import type { LimitedTokenTerms } from '../../../../shared/trust/mint-provisioning-token.ts';
import {
  type ProvisioningClaims,
  readProvisioningToken,
  verifyProvisioningToken,
} from '../../../../shared/trust/provisioning-token.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { VerificationKey } from '../../../../shared/trust/verification-key.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Revocation, Revocations } from '../../operator/revocations.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Listed, Space } from '../../state/store/space.ts';
import { keptAfterExpiryMs, spentUses } from '../bindings/token-uses.ts';

/** The stored value. `at` and `expiresAt` are in Unix milliseconds. */
export const issuedTokenSchema = z.object({
  by: z.string(),
  at: z.number(),
  expiresAt: z.number().optional(),
  uses: z.number().optional(),
  identities: z.array(z.string()),
  requiresApproval: z.boolean(),
  ephemeralSeconds: z.number().optional(),
  joinRule: z.string().optional(),
  /** The jti claim. */
  id: z.string().optional(),
  /** As in the token's claims. */
  unlimitedSince: z.number().optional(),
});

type IssuedToken = z.infer<typeof issuedTokenSchema>;

export interface ListedToken {
  readonly fingerprint: string;
  /** Undefined if only the revocation is known. */
  readonly issued: IssuedToken | undefined;
  readonly revocation: Revocation | undefined;
  /** True if only `revoked_tokens` revokes it. */
  readonly isRevokedByFile?: boolean;
  readonly usesSpent: number;
}

export interface TokenQuery {
  /** Selects the fingerprints that start with it. */
  readonly prefix: string;
  /** The last fingerprint of the previous page, or empty. */
  readonly after: string;
  readonly limit: number;
}

export interface IssuedTokensOptions extends Pick<Runtime, 'clock' | 'events'> {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly store: KeyedStore;
  /** Returns a token in compact form. `now` is in whole Unix seconds. */
  readonly sign: (terms: LimitedTokenTerms, now: number) => Promise<string>;
  readonly verificationKey: () => Promise<VerificationKey | undefined>;
  readonly revocations: Pick<Revocations, 'all'>;
}

// Concurrent calls and a restore can exceed it.
/** The listed tokens that the provisioner has signed or recorded. @limit credentials `RESOURCE_EXHAUSTED`, `TOKENS_LIMIT`. */
export const maxIssuedTokens = 10_000;

export class TokensLimitError extends Error {
  override readonly name = 'TokensLimitError';
  readonly reason = 'TOKENS_LIMIT';

  constructor() {
    super(
      `cannot add a token: the list already has ${maxIssuedTokens}; each leaves it a day after its expiry or, if it has none, its revocation`,
    );
  }
}

const space = 'issued-tokens';
const pruneIntervalMs = 3_600_000;

export class IssuedTokens {
  /** The latest result of {@link count}. */
  lastCount = 0;
  readonly #options: IssuedTokensOptions;
  readonly #tokens: Space<IssuedToken>;
  /** Monotonic milliseconds. */
  #pruneAt = Number.NEGATIVE_INFINITY;

  constructor(options: IssuedTokensOptions) {
    this.#options = options;
    this.#tokens = new Space(options.store, space, issuedTokenSchema);
  }

  /**
   * Returns a new token once its entry is durable, so that every token in use can be listed.
   *
   * @throws TokensLimitError; the error of `sign` or of the store
   */
  async issue(terms: LimitedTokenTerms, by: string): Promise<{ token: Secret; listed: ListedToken }> {
    const { sign, clock } = this.#options;
    const token = await sign(terms, Math.floor(clock.now() / 1000));
    const claims = readProvisioningToken(token);
    const issued = await this.#add(claims, by);
    const listed = { fingerprint: claims.fingerprint, issued, revocation: undefined, usesSpent: 0 };
    return { token: new Secret(token), listed };
  }

  /**
   * Lists a token that was signed elsewhere, unless it is listed already.
   *
   * @throws TrustError if the site would not accept it; TokensLimitError; the store's error
   */
  async record(token: string, by: string): Promise<void> {
    const { verificationKey, clock } = this.#options;
    const key = await verificationKey();
    // Without the key, the site checks no tokens, so this one grants nothing.
    if (key !== undefined) await this.#add(await verifyProvisioningToken(token, key, clock.now() / 1000), by);
  }

  /** Returns the issued and the revoked tokens, ordered by fingerprint. @throws the store's error */
  async list({ prefix, after, limit }: TokenQuery): Promise<ListedToken[]> {
    const { store, revocations, tokenRevocations } = this.#options;
    const issued = new Map<string, IssuedToken>();
    // All fingerprints have one length, so a proper prefix sorts just before those that start with it.
    const start = prefix.slice(0, -1);
    const isSelected = (fingerprint: string) => fingerprint > after && fingerprint.startsWith(prefix);
    for await (const entry of this.#tokens.entries({ prefix: start, after: after > start ? after : start })) {
      if (issued.size === limit) break;
      const token = this.#current(entry);
      if (token !== undefined && isSelected(entry.key)) issued.set(entry.key, token);
    }
    const fingerprints = new Set([...issued.keys(), ...[...revocations.all.keys()].filter(isSelected)]);
    const listed: ListedToken[] = [];
    for (const fingerprint of [...fingerprints].sort().slice(0, limit)) {
      const revocation = revocations.all.get(fingerprint);
      const { id = '', unlimitedSince } = issued.get(fingerprint) ?? {};
      const found = tokenRevocations?.find({ fingerprint, id, unlimitedSince });
      listed.push({
        fingerprint,
        issued: issued.get(fingerprint),
        revocation,
        isRevokedByFile: found !== undefined && revocation === undefined,
        usesSpent: await spentUses(store, fingerprint),
      });
    }
    return listed;
  }

  /** Counts the tokens that occupy the list. @throws the store's error */
  async count(): Promise<number> {
    let count = 0;
    for await (const entry of this.#tokens.entries()) if (this.#current(entry) !== undefined) count += 1;
    this.lastCount = count;
    return count;
  }

  /** Only the call that creates the entry emits the event, so the audit trail has each token once. */
  async #add(claims: ProvisioningClaims, by: string): Promise<IssuedToken> {
    const { events, clock } = this.#options;
    const { fingerprint, id, maxUses: uses, requiresApproval, ephemeralSeconds, joinRule } = claims;
    const expiresAt = claims.expiresAt === undefined ? undefined : claims.expiresAt * 1000;
    const terms = {
      identities: [...(claims.identities ?? [])],
      uses,
      requiresApproval,
      ephemeralSeconds,
      joinRule,
    };
    const issued = { by, at: clock.now(), expiresAt, ...terms, id, unlimitedSince: claims.unlimitedSince };
    await this.#makeRoom();
    if (await this.#tokens.at(fingerprint).create(issued))
      events.publish({ type: 'TOKEN_ISSUED', by, fingerprint });
    return issued;
  }

  /** Only new tokens add entries, so pruning here needs no timer. */
  async #makeRoom(): Promise<void> {
    const { store, clock } = this.#options;
    const isFull = async () => (await store.count(space)) >= maxIssuedTokens;
    if (clock.monotonic() < this.#pruneAt && !(await isFull())) return;
    for await (const entry of this.#tokens.entries()) {
      if (this.#current(entry) === undefined) await this.#tokens.at(entry.key).deleteIf(entry.version);
    }
    this.#pruneAt = clock.monotonic() + pruneIntervalMs;
    if (await isFull()) throw new TokensLimitError();
  }

  /**
   * Returns undefined if the entry is unreadable or obsolete. It lasts as long as the count of the token's uses.
   * For a token without an expiry, the revocation takes its place.
   */
  #current({ key, value: token }: Listed<IssuedToken>): IssuedToken | undefined {
    const { revocations, clock } = this.#options;
    const endedAt = token?.expiresAt ?? revocations.all.get(key)?.at;
    return endedAt !== undefined && endedAt + keptAfterExpiryMs <= clock.now() ? undefined : token;
  }
}
