// Streams events, gaps and bookmarks to one subscriber. A watch is a cursor over the log, so a slow subscriber
// buffers at most one slice and does not delay the others.

import type { Timer } from '../../../../../shared/async/clock.ts';
import type { TimeSlicer } from '../../../../../shared/async/time-slicer.ts';
import type { EventLogReader, LogGap } from '../../../model/log-reader.ts';
import type { Runtime } from '../../../model/runtime.ts';
import type { CommitNotifier } from './commit-notifier.ts';
import type { EventFilter } from './filter.ts';
import { type Batch, filterSlice } from './log-slice.ts';
import type { SliceCache } from './slice-cache.ts';
import { type LogReplaced, logReplaced, type Position, type ResolvedStart } from './start.ts';

export type WatchItem =
  | Batch
  | LogGap
  | LogReplaced
  /** A position to resume from. Everything before it has been sent. */
  | { readonly kind: 'BOOKMARK'; readonly position: Position };

export interface WatchOptions extends Pick<Runtime, 'clock' | 'signal'> {
  readonly log: EventLogReader;
  readonly slices: SliceCache;
  readonly notifier: CommitNotifier;
  readonly timeSlicer: TimeSlicer;
  readonly start: ResolvedStart;
  readonly filter: EventFilter;
  /** Resolves when the subscriber can accept more. */
  readonly send: (item: WatchItem) => Promise<void>;
}

/** The interval between bookmarks while the subscriber is reading. The API guarantees at most 10 s. */
const bookmarkMs = 9_000;

/**
 * Streams until the signal is aborted.
 *
 * @throws the signal's reason, or any error from `send` or from reading the log
 */
export async function watch(options: WatchOptions): Promise<never> {
  const { log, slices, notifier, timeSlicer, clock, start, filter, send, signal } = options;
  let resume: (() => void) | undefined;
  const wake = () => resume?.();
  let { after } = start;
  let { logId } = log;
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
      if (logId !== log.logId) {
        const gap = logReplaced({ logId, sequence: after });
        [logId, after, due] = [log.logId, 0, true];
        await send(gap);
      }
      if (due) await bookmark({ logId, sequence: after });
      const slice =
        after < notifier.flushed ? (slices.peek(after) ?? (await timeSlicer.run(read))) : undefined;
      if (slice === undefined) {
        signal.throwIfAborted();
        // The next bookmark may have become due while the previous one was being sent.
        if (!due && logId === log.logId) await new Promise<void>((resolve) => (resume = resolve));
      } else {
        for (const part of filterSlice(slice, filter)) {
          // Each message carries the current log's ID, so the rest of a replaced log must not be sent.
          if (logId !== log.logId) break;
          await send(part);
          after = part.last;
        }
        if (logId === log.logId) after = slice.last;
      }
    }
  } finally {
    unsubscribe();
    signal.removeEventListener('abort', wake);
    timer?.cancel();
  }
}
