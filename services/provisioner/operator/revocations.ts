// Keeps the revoked operator keys or tokens the same in this process, the keyed store and discovery. The set only grows,
// so merging in both directions also covers an outage or a restore of the store.
//
// A member that was down loads the revocations when it starts, and a running member writes back those that the
// database has lost.

import * as z from 'zod';
import { waitAtMost } from '../../../shared/async/clock.ts';
import { repeat } from '../../../shared/async/repeat.ts';
import { messageOf } from '../../../shared/errors.ts';
import {
  maxRevocations,
  revocationsCapacity,
  sha256Pattern,
} from '../../../shared/trust/stored-revocations.ts';
import type { RevocationReach, Sightings } from '../cycle/sightings/sightings.ts';
import type { RevocationKind } from '../model/revocation.ts';
import type { Runtime } from '../model/runtime.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import { Space } from '../state/store/space.ts';

export interface RevocationsOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly kind: RevocationKind;
  readonly store: KeyedStore;
  /** The hashes that this process refuses. Undefined if it checks no certificates, or no tokens. */
  readonly enforced: { add(hash: string, at: number): unknown } | undefined;
  readonly discovery: Pick<Sightings, 'sendRevocations'>;
}

/** `name` is empty for a token, and `at` is in Unix milliseconds. A hash with an unreadable value is still revoked. */
export const revocationSchema = z
  .object({ name: z.string(), by: z.string(), at: z.number() })
  .catch({ name: '', by: '', at: 0 });

export type Revocation = z.infer<typeof revocationSchema>;

const intervalMs = 1_000;
/** Shorter than the timeout of a call between members. */
const storeWaitMs = 2_000;

export class Revocations {
  readonly #options: RevocationsOptions;
  readonly #all = new Map<string, Revocation>();

  constructor(options: RevocationsOptions) {
    this.#options = options;
  }

  /** By key hash or fingerprint. */
  get all(): ReadonlyMap<string, Revocation> {
    return this.#all;
  }

  /** False if this process does not check what is revoked. */
  get isEnforced(): boolean {
    return this.#options.enforced !== undefined;
  }

  /** Returns false if revoking the hashes would exceed {@link maxRevocations}. */
  hasRoomFor(hashes: readonly string[]): boolean {
    return new Set([...this.#all.keys(), ...hashes]).size <= maxRevocations;
  }

  /** Loads the stored hashes, and stores those that are missing. @throws the store's error */
  async sync(): Promise<void> {
    const { kind, store } = this.#options;
    const space = `revoked-${kind}` as const;
    const missing = new Map(this.#all);
    for (const { key, value } of await store.list(space, '', revocationsCapacity)) {
      if (!missing.delete(key) && sha256Pattern.test(key)) this.#add(key, revocationSchema.parse(value));
    }
    for (const [hash, value] of missing) {
      const isNew = await new Space(store, space, revocationSchema).at(hash).create(value);
      // Only one member's write succeeds. A restore that lost the entry has also lost its event.
      if (isNew) this.#announce(hash, value);
    }
  }

  /** Polls until the signal is aborted. The loops are separate, so that a stalled store does not delay discovery. */
  watch(signal: AbortSignal): void {
    const runtime = { clock: this.#options.clock, signal };
    const schedule = { everyMs: intervalMs, waitsFirst: true };
    // The store reports its own failures.
    void repeat(runtime, schedule, () => this.sync().catch(() => {}));
    void repeat(runtime, schedule, () => this.#publish().catch(() => {}));
  }

  /** Refuses the hashes at once, even if the store is unavailable. Never rejects. */
  async revoke(hashes: readonly string[], name: string, by: string): Promise<RevocationReach> {
    const { clock } = this.#options;
    for (const hash of hashes) this.#add(hash, { name, by, at: clock.now() });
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

  #add(hash: string, revocation: Revocation): void {
    if (!this.#all.has(hash)) this.#all.set(hash, revocation);
    // A time in the future comes from a wrong clock, and no approval could follow it.
    this.#options.enforced?.add(hash, Math.min(revocation.at, this.#options.clock.now()));
  }

  #announce(hash: string, { name, by }: Revocation): void {
    const { kind, events } = this.#options;
    if (kind === 'tokens') events.publish({ type: 'TOKEN_REVOKED', by, fingerprint: hash });
    else events.publish({ type: 'OPERATOR_REVOKED', by, holder: name, keyHash: hash });
  }

  #publish(): Promise<RevocationReach> {
    return this.#options.discovery.sendRevocations(this.#options.kind, [...this.#all.keys()]);
  }
}
