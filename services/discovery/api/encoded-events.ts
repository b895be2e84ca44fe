// Caches the serialised form of recent events, so that each is encoded once for all watchers.

import type { NodeEvent } from '../model/node-event.ts';
import { type EventStream, encodeEvent } from './convert.ts';

/** A watcher that is further behind than this encodes its own events. */
const cacheSize = 4096;

/** Holds the events of one epoch for one audience, keyed by revision. */
export class EncodedEvents {
  readonly #stream: EventStream;
  readonly #slots: { readonly revision: number; readonly bytes: Buffer }[] = [];

  constructor(stream: EventStream) {
    this.#stream = stream;
  }

  /** Like {@link get}, but bypasses the cache, because the events of a snapshot share one revision. */
  encode(revision: number, event: NodeEvent): Buffer {
    return encodeEvent(this.#stream, revision, event);
  }

  /** Returns the event as a serialised WatchNodesResponse. */
  get(revision: number, event: NodeEvent): Buffer {
    const slot = this.#slots[revision % cacheSize];
    if (slot?.revision === revision) return slot.bytes;
    const bytes = this.encode(revision, event);
    if (slot === undefined || slot.revision < revision)
      this.#slots[revision % cacheSize] = { revision, bytes };
    return bytes;
  }
}
