// Nodes that came up configured of late: a watcher that was away hears of them in its snapshot.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { ProvisionedEvent } from '../model/node-event.js';

interface Kept {
  readonly eventId: string;
  readonly provisionedEvent: ProvisionedEvent;
}

export class ProvisionedNodes {
  readonly #kept: TtlCache<Identity, Kept>;

  /** @param limit how many are kept; the oldest make room */
  constructor(clock: Clock, retentionMs: number, limit: number) {
    this.#kept = new TtlCache(clock, { maxEntries: limit, ttlMs: retentionMs });
  }

  add(eventId: string, provisionedEvent: ProvisionedEvent): void {
    this.#kept.set(provisionedEvent.node.identity, { eventId, provisionedEvent });
  }

  /** The last arrival of an identity, if it is still kept. */
  get(
    identity: Identity,
  ): { readonly eventId: string; readonly provisionedEvent: ProvisionedEvent } | undefined {
    return this.#kept.get(identity);
  }

  /** What is kept. It may be walked slowly, while others come and go. */
  *provisionedEvents(): Generator<ProvisionedEvent> {
    for (const { provisionedEvent } of this.#kept.values()) yield provisionedEvent;
  }
}
