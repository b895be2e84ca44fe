// One configured webhook: starts and stops its delivery, restarts it after storage errors, and reports its status.

import { backoffMs } from '../../../../shared/async/backoff.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { watchWorldReadable } from '../../../../shared/files/world-readable.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import type { SiteProblem } from '../../model/problem.ts';
import { newCursor, type WebhookCursor } from '../../model/webhook.ts';
import { matches } from '../../state/events/watch/filter.ts';
import { problemEvent, sampleEvent, summaryEvent } from './cloud-events.ts';
import { Delivery, type DeliveryOptions, type SkipResult } from './delivery.ts';
import { secretFilesOf } from './secret-files.ts';
import type { SendResult } from './sender.ts';
import { Summary } from './slack-summary.ts';

export interface WebhookStatus {
  readonly name: string;
  readonly cursor: WebhookCursor;
  /** The number of log entries after the cursor, before filtering. */
  readonly lagEvents: number;
  /** The age of the oldest event that is waiting for delivery. */
  readonly lagMs: number;
  /** True if this provisioner owns the webhook, but cannot read the log or store the cursor. */
  readonly isStalled: boolean;
}

export type TestResult = SendResult & { readonly eventId: string; readonly durationMs: number };

const restartBackoff = { initialMs: 250, maxMs: 10_000 } as const;

export class Webhook {
  readonly name: string;
  readonly #options: DeliveryOptions;
  readonly #unwatchFiles: readonly (() => void)[];
  /** The last cursor that this process knows. It applies if the store has none. */
  #known: WebhookCursor;
  /** When a failed direct post may be retried, in monotonic milliseconds. */
  #directRetryAt = 0;
  #ownership: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();
  #claiming: Promise<unknown> = Promise.resolve();
  #delivery: Delivery | undefined;
  #stall: Pick<WebhookCursor, 'lastError' | 'lastErrorAt'> | undefined;

  constructor(options: DeliveryOptions) {
    this.name = options.settings.name;
    this.#options = options;
    this.#unwatchFiles = secretFilesOf(options.settings).map(({ setting, path }) =>
      watchWorldReadable(setting, path, options.log),
    );
    this.#known = newCursor(options.source.log.logId, options.source.log.last);
  }

  get isDelivering(): boolean {
    return this.#delivery !== undefined;
  }

  setOwned(isOwned: boolean): void {
    if (!isOwned) {
      this.#ownership?.abort();
      this.#ownership = undefined;
    } else if (this.#ownership === undefined) {
      this.#ownership = new AbortController();
      const { signal } = this.#ownership;
      this.#running = this.#running.then(() => this.#keepDelivering(signal));
    }
  }

  /** @param stored applies unless this provisioner is delivering */
  status(stored?: WebhookCursor): WebhookStatus {
    const { source, clock } = this.#options;
    const { logId, last } = source.log;
    const cursor = { ...(this.#delivery?.cursor ?? stored ?? this.#known), ...this.#stall };
    return {
      name: this.name,
      cursor,
      lagEvents: cursor.logId === logId ? Math.max(last - cursor.sequence, 0) : last,
      lagMs: cursor.pendingSince === 0 ? 0 : Math.max(clock.now() - cursor.pendingSince, 0),
      isStalled: this.#stall !== undefined,
    };
  }

  async test(signal: AbortSignal): Promise<TestResult> {
    const { sender, source, clock } = this.#options;
    const event = sampleEvent(source.site, this.name, clock.now());
    const startedAt = clock.monotonic();
    const result = await sender.send([event], signal);
    return { ...result, eventId: event.id, durationMs: clock.monotonic() - startedAt };
  }

  /**
   * Posts each of the current problems to a chat room once, without the event log and the cursor. A later call
   * retries a failed request.
   *
   * @param isAssigned false if another member posts for this webhook
   */
  async postDirectly(
    problems: readonly SiteProblem[],
    isAssigned: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { settings, source, sender, repeats, clock } = this.#options;
    const header = { type: 'PROBLEM_STARTED', identity: '', runId: '', outcome: '' } as const;
    if (settings.format !== 'slack' || !matches(source.filter, header)) return;
    await repeats.bypass(problems, async (problem) => {
      if (!isAssigned || clock.monotonic() < this.#directRetryAt) return false;
      const [event, summary] = [problemEvent(source.site, problem), new Summary(source.site)];
      summary.add(event);
      const result = await sender.send([summaryEvent(source.site, event, 0, summary.text())], signal);
      if (!result.delivered)
        this.#directRetryAt = clock.monotonic() + Math.max(settings.interval, result.retryAfterMs ?? 0);
      return result.delivered;
    });
  }

  /** @param by the caller's name, for the log */
  async skip(by: string, signal: AbortSignal): Promise<SkipResult> {
    // A call that waited for a takeover arrives while the cursor is being claimed.
    await this.#claiming.catch(() => {});
    return this.#delivery?.skip(by, signal) ?? { kind: 'INTERRUPTED' };
  }

  async close(): Promise<void> {
    for (const unwatch of this.#unwatchFiles) unwatch();
    this.setOwned(false);
    await this.#running;
    this.#options.sender.close();
  }

  async #keepDelivering(signal: AbortSignal): Promise<void> {
    const { clock, random, log } = this.#options;
    let errors = 0;
    while (!signal.aborted) {
      const startedAt = clock.monotonic();
      try {
        const claiming = this.#claim();
        this.#claiming = claiming;
        await (await claiming).run(signal);
      } catch (error) {
        this.#known = this.#delivery?.cursor ?? this.#known;
        this.#delivery = undefined;
        if (signal.aborted) break;
        this.#stall = { lastError: printable(messageOf(error)), lastErrorAt: clock.now() };
        log.warn({ event: 'webhook_stalled' }, `webhook delivery is stalled: ${this.#stall.lastError}`);
      }
      errors = clock.monotonic() - startedAt > restartBackoff.maxMs ? 1 : errors + 1;
      await sleep(clock, backoffMs(errors, restartBackoff, random), signal).catch(() => {});
    }
    this.#stall = undefined;
  }

  /** A new claim also fences this process's own writes that timed out. */
  async #claim(): Promise<Delivery> {
    const { store, source } = this.#options;
    const claimed = await store.claim(this.name, this.#known);
    // The previous owner may have seen more of the log than this member has.
    await source.log.refresh();
    this.#stall = undefined;
    this.#delivery = new Delivery(this.#options, claimed);
    return this.#delivery;
  }
}
