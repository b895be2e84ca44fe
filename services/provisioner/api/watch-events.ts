// WatchEvents handler: streams the event log to subscribers.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { Clock } from '../../../shared/async/clock.ts';
import type { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import type { WatchEventsRequest } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { EventLogReader } from '../model/log-reader.ts';
import { CommitNotifier } from '../state/events/watch/commit-notifier.ts';
import type { Batch } from '../state/events/watch/log-slice.ts';
import { SliceCache } from '../state/events/watch/slice-cache.ts';
import {
  NotReachedError,
  type Position,
  type ResolvedStart,
  resolveStart,
  type Start,
} from '../state/events/watch/start.ts';
import { type WatchItem, watch } from '../state/events/watch/watch.ts';
import { parseRequest } from './arguments.ts';
import { encodeBatch, encodeBookmark, encodeGap } from './encode-events.ts';
import { filterSchema, positionSchema } from './event-arguments.ts';

const requestSchema = z.object({ after: positionSchema.optional(), filter: filterSchema });

/** Serves the open watches. They read in time slices and share cached reads and encoded batches. */
export class EventWatches {
  readonly #log: EventLogReader;
  readonly #clock: Clock;
  readonly #timeSlicer: TimeSlicer;
  readonly #passages: SliceCache;
  readonly #commits: CommitNotifier;
  /** Caches encoded batches, so that a batch sent to several watches is encoded once. */
  readonly #encoded = new WeakMap<Batch, Buffer>();
  #open = 0;

  constructor(options: {
    readonly log: EventLogReader;
    readonly clock: Clock;
    readonly timeSlicer: TimeSlicer;
  }) {
    this.#log = options.log;
    this.#clock = options.clock;
    this.#timeSlicer = options.timeSlicer;
    this.#passages = new SliceCache(options.log);
    this.#commits = new CommitNotifier(options.log, options.clock);
  }

  /** Number of open watches. */
  get open(): number {
    return this.#open;
  }

  /**
   * Serves one watch until its signal is aborted.
   *
   * @param write receives serialised messages
   * @throws RpcError INVALID_ARGUMENT, OUT_OF_RANGE; the signal's reason
   */
  async serve(
    request: WatchEventsRequest,
    signal: AbortSignal,
    write: (message: Buffer) => Promise<void>,
  ): Promise<void> {
    const { start } = request;
    const given = { after: start?.$case === 'after' ? start.value : undefined, filter: request.filter };
    const { after, filter } = parseRequest(requestSchema, given);
    // The position may come from another member, which can be ahead of this one.
    await this.#log.refresh();
    signal.throwIfAborted();
    const beginning = this.#beginningOf(startOf(start?.$case, after));
    this.#open += 1;
    try {
      await watch({
        log: this.#log,
        slices: this.#passages,
        notifier: this.#commits,
        timeSlicer: this.#timeSlicer,
        clock: this.#clock,
        start: beginning,
        filter,
        send: (item) => write(this.#encode(item)),
        signal,
      });
    } finally {
      this.#open -= 1;
    }
  }

  /** Stops listening for commits. */
  close(): void {
    this.#commits.close();
  }

  #beginningOf(start: Start): ResolvedStart {
    try {
      return resolveStart(this.#log, start);
    } catch (error) {
      if (!(error instanceof NotReachedError)) throw error;
      const message = `after.sequence: ${error.message}`;
      throw new RpcError(status.OUT_OF_RANGE, message, { reason: 'SEQUENCE_NOT_REACHED', cause: error });
    }
  }

  #encode(item: WatchItem): Buffer {
    switch (item.kind) {
      case 'EVENTS':
        return this.#encoded.getOrInsertComputed(item, () => encodeBatch(this.#log.logId, item.events));
      case 'BOOKMARK':
        return encodeBookmark(item.position);
      case 'GAP':
        return encodeGap(this.#log.logId, item);
    }
  }
}

/** A watch without a start position receives only new events. */
function startOf(kind: 'earliest' | 'after' | 'now' | undefined, position: Position | undefined): Start {
  if (position !== undefined) return { kind: 'AFTER', position };
  return { kind: kind === 'earliest' ? 'EARLIEST' : 'NOW' };
}
