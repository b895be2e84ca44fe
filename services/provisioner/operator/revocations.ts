// Keeps the revoked operator keys the same in this process, the keyed store and discovery. The set only grows, so
// merging in both directions also covers an outage or a restore of the store.

import { z } from 'zod';
import { type Clock, sleep, waitAtMost } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import { keyHashPattern, type RevokedKeys, revokedKeysCapacity } from '../../../shared/tls/revoked-keys.js';
import type { EventSink } from '../model/event.js';
import type { KeyedStore } from '../store/keyed-store.js';
import type { RevocationReach, Sightings } from '../transport/sightings/sightings.js';

export interface RevocationsOptions {
  readonly store: Pick<KeyedStore, 'list' | 'put'>;
  /** The authenticator's keys. Undefined without TLS. */
  readonly keys: RevokedKeys | undefined;
  readonly discovery: Pick<Sightings, 'sendRevokedKeys'>;
  readonly events: EventSink;
  readonly clock: Clock;
}

/** `at` is in Unix milliseconds. A key with an unreadable value is still revoked. */
export const revocationSchema = z
  .object({ name: z.string(), by: z.string(), at: z.number() })
  .catch({ name: '', by: '', at: 0 });

type Revocation = z.infer<typeof revocationSchema>;

const space = 'revoked-operators';
const intervalMs = 1_000;
/** Shorter than the timeout of a call between members. */
const storeWaitMs = 2_000;

export class Revocations {
  readonly #options: RevocationsOptions;
  readonly #all = new Map<string, Revocation>();

  constructor(options: RevocationsOptions) {
    this.#options = options;
  }

  /** By key hash. */
  get all(): ReadonlyMap<string, Revocation> {
    return this.#all;
  }

  /** Loads the stored keys, and stores those that are missing. @throws the store's error */
  async sync(): Promise<void> {
    const { store, events } = this.#options;
    const missing = new Map(this.#all);
    for (const { key, value } of await store.list(space, '', revokedKeysCapacity)) {
      if (!missing.delete(key) && keyHashPattern.test(key)) this.#add(key, revocationSchema.parse(value));
    }
    for (const [keyHash, value] of missing) {
      const { status } = await store.put(space, keyHash, value, { ifVersion: null });
      // Only one member's write succeeds. A restore that lost the entry has also lost its event.
      if (status === 'OK')
        events.publish({ type: 'OPERATOR_REVOKED', by: value.by, holder: value.name, keyHash });
    }
  }

  /** Polls until the signal is aborted. The loops are separate, so that a stalled store does not delay discovery. */
  watch(signal: AbortSignal): void {
    const repeat = async (work: () => Promise<unknown>) => {
      // The store reports its own failures.
      while (!signal.aborted)
        await sleep(this.#options.clock, intervalMs, signal)
          .then(work)
          .catch(() => {});
    };
    void repeat(() => this.sync());
    void repeat(() => this.#publish());
  }

  /** Refuses the keys at once, even if the store is unavailable. Never rejects. */
  async revoke(keyHashes: readonly string[], name: string, by: string): Promise<RevocationReach> {
    const { clock } = this.#options;
    for (const key of keyHashes) this.#add(key, { name, by, at: clock.now() });
    let failure: string | undefined = 'no response yet';
    const storing = this.sync()
      .then(() => undefined, messageOf)
      .then((result) => {
        failure = result;
      });
    const [reach] = await Promise.all([this.#publish(), waitAtMost(clock, storeWaitMs, storing)]);
    if (failure !== undefined) reach.unconfirmed.push(`the store, so a restart can lose it: ${failure}`);
    return reach;
  }

  #add(keyHash: string, revocation: Revocation): void {
    if (!this.#all.has(keyHash)) this.#all.set(keyHash, revocation);
    this.#options.keys?.published.add(keyHash);
  }

  #publish(): Promise<RevocationReach> {
    return this.#options.discovery.sendRevokedKeys([...this.#all.keys()]);
  }
}
