// Verifies provisioning tokens with a cache. A fleet shares one token and sends it with every report.

import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { checkTimes } from './claims.ts';
import { type ProvisioningClaims, verifyProvisioningToken } from './provisioning-token.ts';
import { isSameKey } from './same-key.ts';
import { isSignedBySeed } from './signed-by-seed.ts';
import { type RevocationFile, TokenRevocations } from './token-revocations.ts';
import { TrustError } from './trust-error.ts';
import type { VerificationKey } from './verification-key.ts';

/** Limits how many rejected tokens trigger the seed check, because unauthenticated peers can send them. */
const maxSeedChecks = 20;

/** Caches verified tokens until the key changes. Validity times and revocation are checked on every call. */
export class TokenVerifier {
  readonly revocations: TokenRevocations;
  readonly #currentKey: () => Promise<VerificationKey>;
  readonly #cache: LRUCache<string, ProvisioningClaims>;
  /** The key that verified each result. */
  readonly #verifiedBy = new WeakMap<ProvisioningClaims, VerificationKey>();
  #activeKey: VerificationKey | undefined;
  /** Whether the active key was found to be a signer's seed, and how many seed checks remain. */
  #isSeed = false;
  #seedChecksLeft = maxSeedChecks;

  /** @param capacity the maximum number of cached tokens */
  constructor(currentKey: () => Promise<VerificationKey>, capacity: number, revoked?: RevocationFile) {
    this.revocations = new TokenRevocations(revoked);
    this.#currentKey = currentKey;
    this.#cache = new LRUCache({ max: capacity });
  }

  /**
   * Like {@link verifyProvisioningToken}, using the current key.
   *
   * @param now Unix seconds
   * @throws TrustError
   */
  async verify(token: string, now: number): Promise<ProvisioningClaims> {
    const claims = await this.#verifyCached(token, now);
    const revocation = this.revocations.find(claims);
    if (revocation !== undefined) throw new TrustError('REVOKED', revocation.message);
    return claims;
  }

  /**
   * Returns true if a token that {@link verify} accepted has since expired or been revoked, or its key was replaced.
   *
   * @param now Unix seconds
   */
  isWithdrawn(claims: ProvisioningClaims, now: number): boolean {
    if (now >= (claims.expiresAt ?? Number.POSITIVE_INFINITY)) return true;
    if (this.revocations.find(claims) !== undefined) return true;
    const used = this.#verifiedBy.get(claims)?.key;
    const active = this.#activeKey?.key;
    return used !== active && !(used && active && isSameKey(active, used));
  }

  async #verifyCached(token: string, now: number): Promise<ProvisioningClaims> {
    const key = await this.#currentKey();
    if (key !== this.#activeKey) {
      this.#cache.clear();
      this.#activeKey = key;
      this.#isSeed = false;
      this.#seedChecksLeft = maxSeedChecks;
    }
    const digest = createHash('sha256').update(token).digest('base64');
    const cached = this.#cache.get(digest);
    if (cached !== undefined) {
      checkTimes(cached, now);
      return cached;
    }
    const claims = await verifyProvisioningToken(token, key, now).catch(async (error: unknown) => {
      throw await this.#withSeedHint(error, token, key);
    });
    this.#verifiedBy.set(claims, key);
    // The key may have changed during verification.
    if (key === this.#activeKey) this.#cache.set(digest, claims);
    return claims;
  }

  /**
   * Adds a hint if the configured key is an ed25519 seed (a private key). A seed parses as a public key, but
   * then every token is rejected.
   */
  async #withSeedHint(error: unknown, token: string, key: VerificationKey): Promise<unknown> {
    if (!(error instanceof TrustError) || error.fault !== 'SIGNATURE' || key !== this.#activeKey)
      return error;
    if (!this.#isSeed && this.#seedChecksLeft > 0) {
      this.#seedChecksLeft--;
      const isSeed = await isSignedBySeed(token, key);
      if (isSeed && key === this.#activeKey) this.#isSeed = true;
    }
    if (!this.#isSeed) return error;
    const hint =
      'that key (jwt_verify_cert) is the seed of a signer, which is a private key; configure its public key instead';
    return new TrustError('SIGNATURE', `${error.message}: ${hint}`, { cause: error });
  }
}
