// WatchEvents: any number of consumers of the log, up to a bound, who share what they can.

import { status } from '@grpc/grpc-js';
import { z } from 'zod';
import type { Clock } from '../../../shared/async/clock.js';
import type { TimeSlicer } from '../../../shared/async/time-slicer.js';
import type { WatchEventsRequest } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { CommitNotifier } from '../events/watch/commit-notifier.js';
import type { Batch } from '../events/watch/log-slice.js';
import { SliceCache } from '../events/watch/slice-cache.js';
import {
  NotReachedError,
  type Position,
  type ResolvedStart,
  resolveStart,
  type Start,
} from '../events/watch/start.js';
import { type WatchItem, watch } from '../events/watch/watch.js';
import type { EventLogReader } from '../model/log-reader.js';
import { checked } from './arguments.js';
import { encodeBatch, encodeBookmark, encodeGap } from './encode-events.js';
import { filterSchema, positionSchema } from './event-arguments.js';

/** The most watches at a time. Each costs up to some 100 kB while its consumer does not read. */
export const maxWatches = 1000;

const requestSchema = z.object({ after: positionSchema.optional(), filter: filterSchema });

/** The watches that are open: they take turns at reading, and share what they read and how it is written. */
export class EventWatches {
  readonly #log: EventLogReader;
  readonly #clock: Clock;
  readonly #turns: TimeSlicer;
  readonly #passages: SliceCache;
  readonly #commits: CommitNotifier;
  /** Batches as they go over the wire: those that several watches are given are encoded once. */
  readonly #encoded = new WeakMap<Batch, Buffer>();
  #open = 0;

  constructor(options: { readonly log: EventLogReader; readonly clock: Clock; readonly turns: TimeSlicer }) {
    this.#log = options.log;
    this.#clock = options.clock;
    this.#turns = options.turns;
    this.#passages = new SliceCache(options.log);
    this.#commits = new CommitNotifier(options.log, options.clock);
  }

  /** How many watches are open. */
  get open(): number {
    return this.#open;
  }

  /**
   * Serves one watch until its signal is aborted.
   *
   * @param write is given serialised messages
   * @throws RpcError INVALID_ARGUMENT, OUT_OF_RANGE, RESOURCE_EXHAUSTED; the signal's reason
   */
  async serve(
    request: WatchEventsRequest,
    signal: AbortSignal,
    write: (message: Buffer) => Promise<void>,
  ): Promise<void> {
    const { start } = request;
    const given = { after: start?.$case === 'after' ? start.value : undefined, filter: request.filter };
    const { after, filter } = checked(requestSchema, given);
    const beginning = this.#beginningOf(startOf(start?.$case, after));
    if (this.#open >= maxWatches) throw tooMany();
    this.#open += 1;
    try {
      await watch({
        log: this.#log,
        slices: this.#passages,
        notifier: this.#commits,
        timeSlicer: this.#turns,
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

  /** Hears of no commits any more. */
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
      case 'EVENTS': {
        const encoded = this.#encoded.get(item) ?? encodeBatch(this.#log.logId, item.events);
        this.#encoded.set(item, encoded);
        return encoded;
      }
      case 'BOOKMARK':
        return encodeBookmark(item.position);
      case 'GAP':
        return encodeGap(this.#log.logId, item);
    }
  }
}

/** Where nothing is said, a watch starts now. */
function startOf(kind: 'earliest' | 'after' | 'now' | undefined, position: Position | undefined): Start {
  if (position !== undefined) return { kind: 'AFTER', position };
  return { kind: kind === 'earliest' ? 'EARLIEST' : 'NOW' };
}

function tooMany(): RpcError {
  const message = `${maxWatches} watches are open, which is as many as are served: end some, or watch later`;
  return new RpcError(status.RESOURCE_EXHAUSTED, message, { reason: 'WATCHES_LIMIT' });
}
