// What one consumer of events is told: where it stands, what happened since, what is missing, and on from there what
// happens. It is a place in the log and what follows it at once: one that reads slowly costs no more memory than one
// message and delays nobody (design, section 10).

import type { Clock, Timer } from '../../../../shared/async/clock.js';
import type { TimeSlicer } from '../../../../shared/async/time-slicer.js';
import type { EventLogReader } from '../../model/log-reader.js';
import type { CommitNotifier } from './commit-notifier.js';
import type { EventFilter } from './filter.js';
import { type Batch, filterSlice, type Gap } from './log-slice.js';
import type { SliceCache } from './slice-cache.js';
import type { LogReplaced, Position, ResolvedStart } from './start.js';

export type WatchItem =
  | Batch
  | Gap
  | LogReplaced
  /** A place to resume from, at which everything before it was told. */
  | { readonly kind: 'BOOKMARK'; readonly position: Position };

export interface WatchOptions {
  readonly log: EventLogReader;
  readonly slices: SliceCache;
  readonly notifier: CommitNotifier;
  readonly turns: TimeSlicer;
  readonly clock: Clock;
  readonly start: ResolvedStart;
  readonly filter: EventFilter;
  /** Resolves when the consumer can take more. */
  readonly send: (item: WatchItem) => Promise<void>;
  readonly signal: AbortSignal;
}

/** Bookmarks are at most so far apart, where the consumer reads: milliseconds. 10 s are promised. */
const bookmarkMs = 9_000;

/**
 * Goes on until the signal is aborted.
 *
 * @throws the signal's reason; what `send` throws, and what reading the log does
 */
export async function watch(options: WatchOptions): Promise<never> {
  const { log, slices, notifier, turns, clock, start, filter, send, signal } = options;
  let resume: (() => void) | undefined;
  const wake = () => resume?.();
  let { after } = start;
  let due = false;
  let timer: Timer | undefined;
  const bookmark = async (position: Position) => {
    due = false;
    timer?.cancel();
    timer = clock.setTimer(bookmarkMs, () => {
      due = true;
      wake();
    });
    await send({ kind: 'BOOKMARK', position });
  };
  const read = () => {
    signal.throwIfAborted();
    return slices.read(after, notifier.flushed);
  };
  const unsubscribe = notifier.onFlush(wake);
  signal.addEventListener('abort', wake);
  try {
    await bookmark(start.position);
    if (start.replaced !== undefined) {
      await send(start.replaced);
      due = true;
    }
    for (;;) {
      if (due) await bookmark({ logId: log.logId, sequence: after });
      const slice = after < notifier.flushed ? (slices.peek(after) ?? (await turns.run(read))) : undefined;
      if (slice === undefined) {
        signal.throwIfAborted();
        // While a bookmark was sent the next may have fallen due.
        if (!due) await new Promise<void>((resolve) => (resume = resolve));
      } else {
        for (const part of filterSlice(slice, filter)) await send(part);
        after = slice.last;
      }
    }
  } finally {
    unsubscribe();
    signal.removeEventListener('abort', wake);
    timer?.cancel();
  }
}
