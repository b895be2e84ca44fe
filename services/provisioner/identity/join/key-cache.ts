// Caches an issuer's public keys. Unlike jose's remote key set, it accepts a new key at once and outlasts a short outage.

import type { JWTVerifyGetKey } from 'jose';
import { type Clock, sleep } from '../../../../shared/async/clock.ts';

/**
 * The time for which an issuer's key set is cached.
 * @limit join The set is loaded again, so a withdrawn key is no longer accepted. A key that the issuer adds is accepted
 * at once.
 */
const ttlMs = 60_000;
/**
 * The age of an issuer's cached key set while it cannot be loaded again.
 * @limit join The issuer's JWTs are not accepted.
 */
const maxStaleMs = 3_600_000;
/** Any machine with a token can cause a reload, by presenting an unknown key. */
const minReloadIntervalMs = 1_000;
/** Callers get the last error for this long, so that they do not each wait for an issuer that hangs. */
const errorTtlMs = 10_000;

/** Times are monotonic milliseconds. */
export class KeyCache {
  readonly #load: () => Promise<JWTVerifyGetKey>;
  readonly #clock: Clock;
  #loaded: { readonly keys: JWTVerifyGetKey; readonly at: number } | undefined;
  #failed: { readonly error: unknown; readonly at: number } | undefined;
  #loading: Promise<JWTVerifyGetKey> | undefined;

  constructor(load: () => Promise<JWTVerifyGetKey>, clock: Clock) {
    this.#load = load;
    this.#clock = clock;
  }

  /** Returns the cached keys, or reloads them. @throws the error of `load` if there are none to fall back on */
  async current(): Promise<JWTVerifyGetKey> {
    const loaded = this.#loaded;
    if (loaded !== undefined && this.#ageOf(loaded) < ttlMs) return loaded.keys;
    return await this.reload().catch((error: unknown) => {
      if (loaded !== undefined && this.#ageOf(loaded) < maxStaleMs) return loaded.keys;
      throw error;
    });
  }

  /** Concurrent callers share one load. @throws the error of `load` */
  async reload(): Promise<JWTVerifyGetKey> {
    if (this.#failed !== undefined && this.#ageOf(this.#failed) < errorTtlMs) throw this.#failed.error;
    this.#loading ??= this.#loadPaced().finally(() => {
      this.#loading = undefined;
    });
    return await this.#loading;
  }

  async #loadPaced(): Promise<JWTVerifyGetKey> {
    const waitMs = this.#loaded === undefined ? 0 : minReloadIntervalMs - this.#ageOf(this.#loaded);
    if (waitMs > 0) await sleep(this.#clock, waitMs);
    try {
      const keys = await this.#load();
      this.#loaded = { keys, at: this.#clock.monotonic() };
      return keys;
    } catch (error) {
      this.#failed = { error, at: this.#clock.monotonic() };
      throw error;
    }
  }

  #ageOf({ at }: { readonly at: number }): number {
    return this.#clock.monotonic() - at;
  }
}
