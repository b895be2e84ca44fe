// Defines the webhooks' Prometheus metrics. In a cluster, only the delivering member reports a lag.

import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { DeliveryObserver } from './delivery.ts';
import type { Webhook } from './webhook.ts';

/** Registers the metrics, and returns a function that creates the observer of a webhook. */
export function registerWebhookMetrics(
  metrics: Metrics,
  names: readonly string[],
  webhooks: () => readonly Webhook[],
): (name: string) => DeliveryObserver {
  const ofDelivering =
    (read: (webhook: Webhook) => number) => (set: (labels: { webhook: string }, value: number) => void) => {
      for (const each of webhooks()) if (each.isDelivering) set({ webhook: each.name }, read(each));
    };
  metrics.gauge({
    name: 'webhook_delivering',
    help: '1 if this provisioner delivers the webhook, otherwise 0. Only the delivering member reports a lag.',
    labels: { webhook: names },
    read: ofDelivering(() => 1),
  });
  metrics.gauge({
    name: 'webhook_lag_events',
    help: "Log entries after the webhook's cursor, before filtering.",
    labels: { webhook: names },
    read: ofDelivering((webhook) => webhook.status().lagEvents),
  });
  metrics.gauge({
    name: 'webhook_lag_seconds',
    help: 'Age of the oldest event that is waiting for delivery.',
    labels: { webhook: names },
    read: ofDelivering((webhook) => webhook.status().lagMs / 1000),
  });
  const requests = metrics.counter({
    name: 'webhook_requests_total',
    help: 'Webhook delivery attempts, by result: DELIVERED, REJECTED or NO_RESPONSE.',
    labels: { webhook: names, result: ['DELIVERED', 'REJECTED', 'NO_RESPONSE'] },
  });
  const events = metrics.counter({
    name: 'webhook_events_total',
    help: 'Events that a webhook DELIVERED or an operator SKIPPED. A delivered gap counts once, as GAP.',
    labels: { webhook: names, result: ['DELIVERED', 'SKIPPED', 'GAP'] },
  });
  return (webhook) => ({
    attempted: ({ delivered, status }) =>
      requests.inc({ webhook, result: delivered ? 'DELIVERED' : status > 0 ? 'REJECTED' : 'NO_RESPONSE' }),
    settled: (counts, result) => {
      events.inc({ webhook, result }, counts.events);
      events.inc({ webhook, result: result === 'DELIVERED' ? 'GAP' : result }, counts.gaps);
    },
  });
}
