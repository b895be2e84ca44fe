// A consumer of events that reads as it is told, and writes down what it hears.

import { CommitNotifier } from '../../services/provisioner/events/watch/commit-notifier.js';
import { type EventFilter, everyEvent } from '../../services/provisioner/events/watch/filter.js';
import { SliceCache } from '../../services/provisioner/events/watch/slice-cache.js';
import { type Position, resolveStart, type Start } from '../../services/provisioner/events/watch/start.js';
import { type WatchItem, watch } from '../../services/provisioner/events/watch/watch.js';
import { TimeSlicer } from '../../shared/async/time-slicer.js';
import { Event } from '../../shared/gen/slipway/provisioner/v1/events.js';
import { FakeClock } from './fakes/fake-clock.js';
import type { FakeEventLog } from './fakes/fake-event-log.js';

/** What the watches of one log share. */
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
  /** How the watch ended. */
  readonly ended: Promise<unknown>;
  /** Where it may resume: what a consumer keeps. */
  position: Position | undefined;
  readonly #stop = new AbortController();
  #goOn: (() => void) | undefined;
  #stalled = false;

  constructor(
    watching: WatchHarness,
    start: Start,
    options: { readonly filter?: EventFilter; readonly stalled?: boolean } = {},
  ) {
    this.#stalled = options.stalled ?? false;
    this.ended = watch({
      ...watching,
      start: resolveStart(watching.log, start),
      filter: options.filter ?? everyEvent,
      signal: this.#stop.signal,
      send: async (item) => {
        this.#hear(item, watching.log.logId);
        if (this.#stalled) await new Promise<void>((resolve) => (this.#goOn = resolve));
        this.#stop.signal.throwIfAborted();
      },
    }).catch((error: unknown) => error);
  }

  /** Reads no more than what is under way. */
  stall(): void {
    this.#stalled = true;
  }

  resume(): void {
    this.#stalled = false;
    this.#goOn?.();
  }

  stop(): void {
    this.#stop.abort(new Error('stopped'));
    this.#goOn?.();
  }

  /** What it heard since this was last asked, in words: `1 2 3`, `=3` for a bookmark, `RETENTION 1-3`. */
  takeReceived(): string[] {
    return this.items.splice(0).map((item) => {
      if (item.kind === 'EVENTS') return item.events.map(sequenceOf).join(' ');
      if (item.kind === 'BOOKMARK') return `=${item.position.sequence}`;
      return `${item.reason} ${item.first}-${item.last}`;
    });
  }

  #hear(item: WatchItem, logId: string): void {
    this.items.push(item);
    if (item.kind === 'BOOKMARK') this.position = item.position;
    else if (item.kind === 'EVENTS' || item.reason !== 'LOG_REPLACED') {
      this.position = { logId, sequence: item.last };
    }
  }
}

/** Number of a serialised event. */
export function sequenceOf(bytes: Buffer): number {
  return Number(Event.decode(bytes).sequence);
}
