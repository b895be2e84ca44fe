// Delivers one webhook's events in order, for as long as this provisioner owns it. The cursor is stored with the range
// of each request before the request is sent, so a successor repeats at most that request, with the same contents.

import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../../../shared/async/backoff.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import type { Runtime } from '../../model/runtime.ts';
import { nothingPending, type WebhookCursor, type WebhookSettings } from '../../model/webhook.ts';
import { lingerMs } from '../../state/events/watch/commit-notifier.ts';
import type { Position } from '../../state/events/watch/start.ts';
import { StoreError } from '../../state/store/log-store.ts';
import type { ClaimedCursor, WebhookStore } from '../../state/store/webhook-store.ts';
import type { CloudEvent } from './cloud-events.ts';
import { type Message, type MessageSource, type NextMessage, nextMessage } from './next-message.ts';
import { nextSummary } from './next-summary.ts';
import type { Sender, SendFailure, SendResult } from './sender.ts';
import type { SlackRepeats } from './slack-repeats.ts';

export interface DeliveryObserver {
  attempted(result: SendResult): void;
  settled(counts: Message['counts'], result: 'DELIVERED' | 'SKIPPED'): void;
}

export interface DeliveryOptions extends Pick<Runtime, 'clock' | 'log' | 'random'> {
  readonly settings: WebhookSettings;
  readonly source: MessageSource;
  readonly store: WebhookStore;
  readonly sender: Sender;
  readonly repeats: SlackRepeats;
  readonly observer: DeliveryObserver;
}

export type SkipResult =
  | { readonly kind: 'SKIPPED'; readonly event: CloudEvent; readonly position: Position }
  /** The receiver accepted the failing events after all. */
  | { readonly kind: 'DELIVERED' }
  | { readonly kind: 'NOT_FAILING' }
  | { readonly kind: 'IN_PROGRESS' }
  /** The delivery stopped before it could store the result. */
  | { readonly kind: 'INTERRUPTED' };

interface SkipRequest {
  /** The caller's name. */
  readonly by: string;
  finish(result: SkipResult): void;
}

const backoff = { initialMs: 500, maxMs: 60_000 } as const;

/** With these statuses, the receiver refuses the content, so it has not processed the batch. */
const rejectionStatuses = [400, 413, 422];

/** The receiver, or a proxy in front of it, has run out of time. */
const timeoutStatuses = [408, 504];

/** A receiver can also end a long request with an error, or by closing the connection. */
const maxFailuresOfBatch = 3;

/** A receiver can be slow whatever the size, so a larger batch is also tried after this many full ones. */
const batchesBeforeGrowth = 10;

/** The shortest wait before a summary, so that events that occur together share it. */
const gatherMs = 2_000;

export class Delivery {
  readonly #options: DeliveryOptions;
  #stored: ClaimedCursor;
  #cursor: WebhookCursor;
  #skip: SkipRequest | undefined;
  /** Aborted to end the current request or wait. */
  #interrupt = new AbortController();
  /** The number of events of a split batch that are still to be sent, one per request. */
  #singles = 0;
  /** The size of the next batch. It halves if a batch may be too large. */
  #batchSize: number;
  /** The number of batches of that size that have been delivered. */
  #fullBatches = 0;

  constructor(options: DeliveryOptions, claimed: ClaimedCursor) {
    this.#options = options;
    this.#stored = claimed;
    this.#cursor = claimed.cursor;
    this.#batchSize = options.settings.batch;
  }

  get cursor(): WebhookCursor {
    return this.#cursor;
  }

  /**
   * Delivers until the signal is aborted. Call it once.
   *
   * @throws the signal's reason; StoreError if the log or the cursor is unavailable, or the claim has been lost
   */
  async run(signal: AbortSignal): Promise<never> {
    const interrupt = () => this.#interrupt.abort();
    signal.addEventListener('abort', interrupt);
    try {
      for (;;) {
        await this.#step(signal);
        if (signal.aborted) await this.#save();
        signal.throwIfAborted();
      }
    } finally {
      signal.removeEventListener('abort', interrupt);
      this.#skip?.finish({ kind: 'INTERRUPTED' });
    }
  }

  /**
   * Passes over the failing event. A failing batch is split first, so that no acceptable event is dropped.
   *
   * @param signal withdraws the request
   */
  async skip(by: string, signal: AbortSignal): Promise<SkipResult> {
    signal.throwIfAborted();
    if (this.#skip !== undefined) return { kind: 'IN_PROGRESS' };
    if (this.#cursor.failures === 0) return { kind: 'NOT_FAILING' };
    return new Promise((resolve) => {
      const withdraw = () => request.finish({ kind: 'INTERRUPTED' });
      const request: SkipRequest = {
        by,
        finish: (result) => {
          if (this.#skip === request) this.#skip = undefined;
          signal.removeEventListener('abort', withdraw);
          resolve(result);
        },
      };
      signal.addEventListener('abort', withdraw);
      this.#skip = request;
      this.#interrupt.abort();
    });
  }

  async #step(signal: AbortSignal): Promise<void> {
    const { source, settings } = this.#options;
    const { start, message } =
      settings.format === 'slack'
        ? await this.#summaryWhenDue(signal)
        : await nextMessage(source, this.#cursor, this.#singles > 0 ? 1 : this.#batchSize);
    if (message === undefined) {
      this.#update({ ...start, ...nothingPending });
      this.#skip?.finish({ kind: 'NOT_FAILING' });
      await this.#save();
      return this.#untilLogChanges(signal);
    }
    this.#update({ ...start, pendingThrough: message.end.sequence, pendingSince: this.#timeOf(message) });
    await this.#save();
    await this.#settle(message, signal);
  }

  /** Events wait in the log, and the interval starts at the stored last delivery, so both survive a restart. */
  async #summaryWhenDue(signal: AbortSignal): Promise<NextMessage> {
    const { source, settings, repeats, clock } = this.#options;
    const { pendingThrough, failures, lastDeliveredAt } = this.#cursor;
    const isRetry = pendingThrough > 0 || failures > 0;
    if (!isRetry) {
      // A repeated failure causes no message, but is counted in one that another event has caused.
      const accepts = (event: CloudEvent) => source.accepts?.(event) !== false && !repeats.isRepeat(event);
      const next = await nextMessage({ ...source, accepts }, this.#cursor, 1);
      if (next.message === undefined) return next;
      this.#update({ ...next.start, pendingSince: this.#timeOf(next.message) });
      await this.#save();
      const dueInMs = Math.max(lastDeliveredAt + settings.interval - clock.now(), gatherMs);
      // The previous owner's clock may have been ahead.
      await sleep(clock, Math.min(dueInMs, settings.interval), signal);
    }
    return nextSummary(source, this.#cursor, signal);
  }

  #timeOf({ events: [{ time }] }: Message): number {
    return time === undefined ? this.#cursor.pendingSince || this.#options.clock.now() : Date.parse(time);
  }

  /** Returns when the message has been delivered or skipped, or must be sent in smaller parts. */
  async #settle(message: Message, signal: AbortSignal): Promise<void> {
    const { sender, observer, clock } = this.#options;
    const isBatch = message.events.length > 1;
    for (;;) {
      signal.throwIfAborted();
      if (this.#skip !== undefined && this.#cursor.failures > 0)
        return isBatch ? this.#split(message) : this.#passOver(message, this.#skip);
      this.#interrupt = new AbortController();
      const interrupted = this.#interrupt.signal;
      try {
        const startedAt = clock.monotonic();
        const result = await sender.send(message.events, interrupted);
        observer.attempted(result);
        if (result.delivered) return this.#delivered(message, clock.monotonic() - startedAt);
        const delayMs = this.#failed(result.error, result.retryAfterMs ?? 0);
        await this.#save();
        if (this.#skip !== undefined) continue;
        await sleep(clock, delayMs, interrupted);
        if (isBatch && rejectionStatuses.includes(result.status)) return this.#split(message);
        if (isBatch && this.#mayBeTooLarge(result)) {
          this.#batchSize = Math.ceil(message.events.length / 2);
          this.#fullBatches = 0;
          return;
        }
      } catch (error) {
        if (error !== interrupted.reason) throw error;
      }
    }
  }

  #mayBeTooLarge({ status, isTimeout }: SendFailure): boolean {
    return (
      isTimeout === true || timeoutStatuses.includes(status) || this.#cursor.failures >= maxFailuresOfBatch
    );
  }

  /** Doubles the size if twice as many events would fit into the timeout, or if it is time to try. */
  #growBatch(durationMs: number): void {
    const { timeout, batch } = this.#options.settings;
    this.#fullBatches += 1;
    if (2 * durationMs >= timeout && this.#fullBatches < batchesBeforeGrowth) return;
    this.#batchSize = Math.min(2 * this.#batchSize, batch);
    this.#fullBatches = 0;
  }

  #delivered(message: Message, durationMs: number): void {
    const { observer, repeats, clock, log } = this.#options;
    if (message.events.length >= this.#batchSize) this.#growBatch(durationMs);
    const { failures } = this.#cursor;
    if (failures > 0) log.info({ event: 'webhook_recovered', failures }, 'the receiver accepts events again');
    this.#advance(message);
    this.#update({ lastDeliveredAt: clock.now() });
    repeats.markPosted(message.repeatKeys ?? []);
    observer.settled(message.counts, 'DELIVERED');
    if (this.#singles === 0) this.#skip?.finish({ kind: 'DELIVERED' });
  }

  /** Returns the delay before the retry. */
  #failed(error: string, retryAfterMs: number): number {
    const { clock, random, log } = this.#options;
    const failures = this.#cursor.failures + 1;
    const delayMs = Math.ceil(Math.max(backoffMs(failures, backoff, random), retryAfterMs));
    const now = clock.now();
    this.#update({ failures, lastError: error, lastErrorAt: now, nextAttemptAt: now + delayMs });
    log.warn(
      { event: 'webhook_failed', failures, retry_in_ms: delayMs },
      `webhook delivery failed: ${error}`,
    );
    return delayMs;
  }

  #split({ events }: Message): void {
    this.#singles = events.length;
    this.#update({ failures: 0, nextAttemptAt: 0 });
  }

  async #passOver(message: Message, request: SkipRequest): Promise<void> {
    const { observer, log } = this.#options;
    const [event] = message.events;
    this.#advance(message);
    // Logged first, because a save that fails may still have taken effect.
    log.warn(
      { event: 'webhook_event_skipped', event_id: event.id, sequence: message.end.sequence, by: request.by },
      'an operator skipped a webhook event',
    );
    await this.#save();
    observer.settled(message.counts, 'SKIPPED');
    request.finish({ kind: 'SKIPPED', event, position: message.end });
  }

  #advance({ end }: Message): void {
    this.#singles = Math.max(this.#singles - 1, 0);
    // The lag must not drop to 0 while a backlog is being read, because one such sample resets the alert.
    const hasBacklog = end.sequence < this.#options.source.log.last;
    this.#update({
      ...end,
      ...nothingPending,
      ...(hasBacklog && { pendingSince: this.#cursor.pendingSince }),
    });
  }

  #update(change: Partial<WebhookCursor>): void {
    this.#cursor = { ...this.#cursor, ...change };
  }

  async #save(): Promise<void> {
    const { store, settings } = this.#options;
    if (isDeepStrictEqual(this.#cursor, this.#stored.cursor)) return;
    const next = { epoch: this.#stored.epoch, cursor: this.#cursor };
    if (!(await store.save(settings.name, next))) throw new StoreError('another member claimed the cursor');
    this.#stored = next;
  }

  /** Lingers after a commit, which fills batches and limits the cursor writes for excluded events. */
  async #untilLogChanges(signal: AbortSignal): Promise<void> {
    const { source, clock } = this.#options;
    const { log } = source;
    signal.throwIfAborted();
    if (log.logId === this.#cursor.logId && log.last === this.#cursor.sequence) {
      await new Promise<void>((resolve) => {
        const wake = () => {
          unsubscribe();
          signal.removeEventListener('abort', wake);
          resolve();
        };
        const unsubscribe = log.onCommitted(wake);
        signal.addEventListener('abort', wake);
      });
    }
    await sleep(clock, lingerMs, signal);
  }
}
