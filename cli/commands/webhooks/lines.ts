// Formats the status of webhooks.

import {
  type SkipWebhookEventResponse,
  type Webhook,
  WebhookState,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { StyledText } from '../../presentation/text/style.ts';
import { type Column, table } from '../../presentation/text/table.ts';
import { formatDistance, formatTime, formatWireDuration } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';

const columns: readonly Column[] = [
  { title: 'NAME', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'BEHIND', alignRight: true },
  { title: 'LAG', alignRight: true },
  { title: 'LAST DELIVERY' },
  { title: 'OWNER' },
];

const states: Readonly<Partial<Record<WebhookState, StyledText>>> = {
  [WebhookState.OK]: { text: 'ok', style: 'good' },
  [WebhookState.RETRYING]: { text: 'retrying', style: 'bad' },
  [WebhookState.STALLED]: { text: 'stalled', style: 'bad' },
};

/** Returns a table, followed by the last errors, which a column would truncate. */
export function webhookLines(webhooks: readonly Webhook[], view: View): string[] {
  const rows = webhooks.map(({ name, state, lagEvents, lag, lastDeliveredAt, owner }) => [
    printable(name),
    states[state] ?? 'unknown',
    String(lagEvents),
    fromDuration(lag) === 0 ? '-' : formatWireDuration(lag),
    lastDeliveredAt === undefined ? 'never' : `${formatDistance(lastDeliveredAt, view)} ago`,
    printable(owner),
  ]);
  return [...table(columns, rows, view), ...webhooks.flatMap((webhook) => errorLines(webhook, view))];
}

function errorLines(webhook: Webhook, view: View): string[] {
  const { name, lastError, lastErrorAt, failures, nextAttemptAt } = webhook;
  if (lastError === '') return [];
  const lines = [`${name}: last error ${formatTime(lastErrorAt, view)}`, `  ${lastError}`];
  if (nextAttemptAt !== undefined) {
    const when = nextAttemptAt.getTime() > view.now ? formatTime(nextAttemptAt, view) : 'now';
    lines.push(`  Attempt ${failures + 1} is due ${when}.`);
  }
  return ['', ...lines.map(printable)];
}

export function skipLine(name: string, skipped: SkipWebhookEventResponse): string {
  const { eventId, eventType, identity, position } = skipped;
  if (eventId === '') return `Nothing was skipped: the receiver of webhook ${name} accepted the events.`;
  if (eventType === 'slipway.summary')
    return `Webhook ${name} skipped the summary of the events up to ${position?.sequence ?? 0}.`;
  const what = identity === '' ? eventType : `${eventType} of ${identity}`;
  return printable(`Webhook ${name} skipped event ${position?.sequence ?? 0}: ${what}, ID ${eventId}.`);
}
