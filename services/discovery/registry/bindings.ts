// Discovery's disposable copy of the provisioner's bindings, which says which machine may use each name.

import type { Clock } from '../../../shared/async/clock.ts';
import { TtlCache } from '../../../shared/async/ttl-cache.ts';
import { maxDiscoveryBindings } from '../../../shared/model/binding-limit.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import type { Refused } from '../model/announcement.ts';

/** A binding without a key that is not retired frees the name. */
export interface NameBinding {
  readonly identity: Identity;
  readonly nodeKey: KeyFingerprint | undefined;
  readonly rebindableForMs: number;
  /** Shortens the entry's TTL. */
  readonly expiresInMs?: number | undefined;
  readonly retired: boolean;
  /** Whether watchers should receive the node's current state again. */
  readonly announce: boolean;
}

export interface Machine {
  readonly identity: Identity;
  readonly nodeKey?: KeyFingerprint | undefined;
}

/** BOUND needs no token. OPEN needs one, if tokens are verified. */
export type NameAccess = 'BOUND' | 'OPEN' | 'KEY_MISMATCH' | 'NODE_RETIRED';

interface Entry extends Pick<NameBinding, 'nodeKey' | 'retired'> {
  /** Monotonic milliseconds. */
  readonly rebindableUntil: number;
  /** Monotonic milliseconds. */
  readonly expiresAt: number;
}

/** The provisioner repeats every binding six times within the TTL. Expiry removes those that it has lost. */
const cacheOptions = { maxEntries: maxDiscoveryBindings, ttlMs: 3_600_000 };

export class Bindings {
  readonly #clock: Clock;
  readonly #entries: TtlCache<Identity, Entry>;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#entries = new TtlCache(clock, cacheOptions);
  }

  set({ identity, nodeKey, retired, rebindableForMs, expiresInMs }: NameBinding): void {
    const rebindableUntil = rebindableForMs > 0 ? this.#clock.monotonic() + rebindableForMs : 0;
    const expiresAt =
      this.#clock.monotonic() + Math.min(expiresInMs ?? cacheOptions.ttlMs, cacheOptions.ttlMs);
    if (nodeKey === undefined && !retired) this.#entries.delete(identity);
    else this.#entries.set(identity, { nodeKey, retired, rebindableUntil, expiresAt });
  }

  accessOf({ identity, nodeKey }: Machine): NameAccess {
    const entry = this.#entries.get(identity);
    if (entry === undefined) return 'OPEN';
    if (entry.expiresAt <= this.#clock.monotonic()) return 'OPEN';
    if (entry.retired) return 'NODE_RETIRED';
    if (entry.nodeKey === nodeKey) return 'BOUND';
    return nodeKey !== undefined && this.#clock.monotonic() < entry.rebindableUntil ? 'OPEN' : 'KEY_MISMATCH';
  }

  /** Returns the monotonic time at which the name's entry expires, or 0 if it has none. */
  expiryOf(identity: Identity): number {
    return this.#entries.get(identity)?.expiresAt ?? 0;
  }

  /** Returns undefined if the machine may use its name. The message omits the bound key, because the node reads it. */
  refusalOf(machine: Machine): Refused | undefined {
    const reason = this.accessOf(machine);
    if (reason === 'BOUND' || reason === 'OPEN') return undefined;
    const state = reason === 'NODE_RETIRED' ? 'retired' : 'bound to another node key';
    return { kind: 'REFUSED', reason, message: `the name ${machine.identity} is ${state}` };
  }
}
