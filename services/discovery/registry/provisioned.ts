// Retains recent PROVISIONED events, so that a watcher that was disconnected receives them in its snapshot.

import type { Clock } from '../../../shared/async/clock.ts';
import { TtlCache } from '../../../shared/async/ttl-cache.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { ProvisionedEvent } from '../model/node-event.ts';

interface Entry {
  readonly eventId: string;
  /** Replaced at each check-in, which does not extend the retention. */
  provisionedEvent: ProvisionedEvent;
  /** Set when another boot has started with the identity since. */
  isDisplaced?: true;
}

export class ProvisionedNodes {
  readonly #cache: TtlCache<Identity, Entry>;

  /** @param limit the maximum number of events; the oldest is evicted first */
  constructor(clock: Clock, retentionMs: number, limit: number) {
    this.#cache = new TtlCache(clock, { maxEntries: limit, ttlMs: retentionMs });
  }

  add(eventId: string, provisionedEvent: ProvisionedEvent): void {
    this.#cache.set(provisionedEvent.node.identity, { eventId, provisionedEvent });
  }

  delete(identity: Identity): void {
    this.#cache.delete(identity);
  }

  /** Returns the identity's last PROVISIONED event if it is still retained. */
  get(identity: Identity): Entry | undefined {
    return this.#cache.get(identity);
  }

  /** Yields the retained events. They may change during iteration. */
  *provisionedEvents(): Generator<ProvisionedEvent> {
    for (const { provisionedEvent } of this.#cache.values()) yield provisionedEvent;
  }
}
