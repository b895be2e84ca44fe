// Runs the configured webhooks that this provisioner owns, and lists the status of all.

import { TimeSlicer } from '../../../../shared/async/time-slicer.ts';
import { systemLookup } from '../../../../shared/net/lookup.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { EventLogReader } from '../../model/log-reader.ts';
import type { Runtime } from '../../model/runtime.ts';
import { newCursor, type WebhookSettings } from '../../model/webhook.ts';
import { everyEvent } from '../../state/events/watch/filter.ts';
import { StoreError } from '../../state/store/log-store.ts';
import type { WebhookStore } from '../../state/store/webhook-store.ts';
import { registerWebhookMetrics } from './metrics.ts';
import type { MessageSource } from './next-message.ts';
import { ReceiverResolver } from './resolver.ts';
import { HttpSender } from './sender.ts';
import { SlackRepeats } from './slack-repeats.ts';
import { defaultTypes, isNoteworthy } from './slack-topics.ts';
import { Webhook, type WebhookStatus } from './webhook.ts';

export interface WebhooksOptions extends Pick<Runtime, 'clock' | 'log' | 'random'> {
  readonly settings: readonly WebhookSettings[];
  readonly site: string;
  readonly events: EventLogReader;
  readonly store: WebhookStore;
  readonly membership: Pick<Membership, 'isShared' | 'owns' | 'ownerOf' | 'onChange'>;
  /** Returns true while no event may be delivered. Call {@link Webhooks.refresh} after it changes. */
  readonly isHeld?: () => boolean;
  readonly metrics: Metrics;
}

export interface OwnedWebhookStatus extends WebhookStatus {
  /** The delivering member; empty without a cluster, or if there is none. */
  readonly owner: string;
}

export class Webhooks {
  readonly all: readonly Webhook[];
  readonly #options: WebhooksOptions;
  readonly #unsubscribe: () => void;
  readonly #initial;

  /** Create it before this process publishes an event or joins its cluster. Delivery begins with the membership. */
  constructor(options: WebhooksOptions) {
    const { site, events, store, membership, metrics, clock, random, log } = options;
    const names = options.settings.map(({ name }) => name);
    const observerOf = registerWebhookMetrics(metrics, names, () => this.all);
    const timeSlicer = new TimeSlicer(clock);
    const resolver = new ReceiverResolver(systemLookup);
    this.#options = options;
    this.#initial = newCursor(events.logId, events.last);
    this.all = options.settings.map((settings) => {
      const repeats = new SlackRepeats(clock);
      return new Webhook({
        repeats,
        settings,
        source: { log: events, site, timeSlicer, ...selectionOf(settings, repeats) },
        store,
        sender: new HttpSender(settings, clock, resolver.lookup),
        observer: observerOf(settings.name),
        clock,
        random,
        log: log.child({ webhook: settings.name }),
      });
    });
    this.#unsubscribe = membership.onChange(() => this.refresh());
  }

  /** Starts the webhooks that this provisioner may deliver, and stops the others. */
  refresh(): void {
    const { membership, isHeld } = this.#options;
    for (const webhook of this.all) webhook.setOwned(!isHeld?.() && membership.owns(webhook.name));
  }

  /**
   * Stores the start of each new webhook, so that it misses no event while it waits for an owner.
   *
   * @throws StartError if the stored cursors cannot be read
   */
  async register(): Promise<void> {
    const { store, log } = this.#options;
    if (this.all.length === 0) return;
    try {
      const names = this.all.map(({ name }) => name);
      await store.create(names, this.#initial);
    } catch (error) {
      // A full disk must not prevent provisioning. The first claim stores the cursor instead.
      if (!(error instanceof StoreError)) throw error;
      log.warn({ event: 'webhook_stalled' }, `cannot store the webhook cursors: ${error.message}`);
    }
  }

  /** @throws StoreError */
  async list(): Promise<OwnedWebhookStatus[]> {
    const { store, membership, events } = this.#options;
    if (this.all.length === 0) return [];
    const [stored] = await Promise.all([store.list(), events.refresh()]);
    return this.all.map((webhook) => {
      const status = webhook.status(stored.get(webhook.name));
      if (!membership.isShared) return { ...status, owner: '' };
      const owner = membership.ownerOf(webhook.name)?.name ?? '';
      return { ...status, owner, isStalled: status.isStalled || owner === '' };
    });
  }

  /** Aborts the requests in progress, which the next owner repeats. */
  async close(): Promise<void> {
    this.#unsubscribe();
    await Promise.all(this.all.map((webhook) => webhook.close()));
  }
}

function selectionOf(
  { format, types, outcomes }: WebhookSettings,
  repeats: SlackRepeats,
): Pick<MessageSource, 'filter' | 'accepts'> {
  const isDefault = format === 'slack' && types.length + outcomes.length === 0;
  return {
    filter: { ...everyEvent, types: new Set(isDefault ? defaultTypes : types), outcomes: new Set(outcomes) },
    accepts: (event) => !repeats.wasBypassed(event) && (!isDefault || isNoteworthy(event)),
  };
}
