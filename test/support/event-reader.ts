// A test subscriber to the event log that records the items it receives and can be stalled.

import { CommitNotifier } from '../../services/provisioner/state/events/watch/commit-notifier.ts';
import { type EventFilter, everyEvent } from '../../services/provisioner/state/events/watch/filter.ts';
import { SliceCache } from '../../services/provisioner/state/events/watch/slice-cache.ts';
import {
  type Position,
  resolveStart,
  type Start,
} from '../../services/provisioner/state/events/watch/start.ts';
import { type WatchItem, watch } from '../../services/provisioner/state/events/watch/watch.ts';
import { TimeSlicer } from '../../shared/async/time-slicer.ts';
import { Event } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { FakeClock } from './fakes/fake-clock.ts';
import type { FakeEventLog } from './fakes/fake-event-log.ts';

/** The dependencies that all watches of one log share. */
export class WatchHarness {
  readonly log: FakeEventLog;
  readonly clock = new FakeClock();
  readonly slices: SliceCache;
  readonly notifier: CommitNotifier;
  readonly timeSlicer: TimeSlicer;

  constructor(log: FakeEventLog) {
    this.log = log;
    this.slices = new SliceCache(log);
    this.notifier = new CommitNotifier(log, this.clock);
    this.timeSlicer = new TimeSlicer(this.clock);
  }
}

export class EventReader {
  readonly items: WatchItem[] = [];
  /** Resolves when the watch ends, with its error if it failed. */
  readonly ended: Promise<unknown>;
  /** The position from which a subscriber would resume. */
  position: Position | undefined;
  readonly #stop = new AbortController();
  #unblock: (() => void) | undefined;
  #stalled = false;

  constructor(
    harness: WatchHarness,
    start: Start,
    options: { readonly filter?: EventFilter; readonly stalled?: boolean } = {},
  ) {
    this.#stalled = options.stalled ?? false;
    this.ended = watch({
      ...harness,
      start: resolveStart(harness.log, start),
      filter: options.filter ?? everyEvent,
      signal: this.#stop.signal,
      send: async (item) => {
        this.#record(item, harness.log.logId);
        if (this.#stalled) await new Promise<void>((resolve) => (this.#unblock = resolve));
        this.#stop.signal.throwIfAborted();
      },
    }).catch((error: unknown) => error);
  }

  /** Stops reading after the next item, until `resume` is called. */
  stall(): void {
    this.#stalled = true;
  }

  resume(): void {
    this.#stalled = false;
    this.#unblock?.();
  }

  stop(): void {
    this.#stop.abort(new Error('stopped'));
    this.#unblock?.();
  }

  /** Returns and clears the received items: `1 2 3` for events, `=3` for a bookmark, `RETENTION 1-3` for a gap. */
  takeReceived(): string[] {
    return this.items.splice(0).map((item) => {
      if (item.kind === 'EVENTS') return item.events.map(sequenceOf).join(' ');
      if (item.kind === 'BOOKMARK') return `=${item.position.sequence}`;
      return `${item.reason} ${item.first}-${item.last}`;
    });
  }

  #record(item: WatchItem, logId: string): void {
    this.items.push(item);
    if (item.kind === 'BOOKMARK') this.position = item.position;
    else if (item.kind === 'EVENTS' || item.reason !== 'LOG_REPLACED') {
      this.position = { logId, sequence: item.last };
    }
  }
}

/** Returns the sequence number of a serialised event. */
export function sequenceOf(bytes: Buffer): number {
  return Number(Event.decode(bytes).sequence);
}
