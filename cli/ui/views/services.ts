// Describes the provisioner and its dependencies: a summary for the overview, and the services page.

import type {
  CredentialStatus,
  DiscoveryStatus,
  GetStatusResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  type ListWebhooksResponse,
  type Webhook,
  WebhookState,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted } from '../../../shared/text.ts';
import { credentialLine } from '../../presentation/status/dependencies.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import type { Field } from '../../presentation/text/fields.ts';
import { summariseLines } from '../../presentation/text/multiline.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import type { StyledText } from '../../presentation/text/style.ts';
import { formatClock, formatDistance, formatWireDuration } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Fact, ServiceRow, Services } from '../protocol.ts';
import { ago, factsOf, labelOf, toned } from './tones.ts';

export function statusSummary(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  view: View,
): Fact[] {
  return factsOf([
    ...processFields(status, view),
    ['discovery', shareOf(status.discoveries, ({ connected }) => connected, 'connected')],
    ['webhooks', shareOf(webhooks?.webhooks ?? [], ({ state }) => state === WebhookState.OK, 'healthy')],
  ]);
}

export function servicesOf(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  view: View,
): Services {
  const { nodeKeys, profiles, breaker, queue, log } = status;
  const helper: StyledText = breaker?.open ? { text: 'Failing', style: 'bad' } : 'Healthy';
  const stored = log === undefined || log.last === 0n ? 0 : Number(log.last - log.first) + 1;
  return {
    provisioner: factsOf([
      ...processFields(status, view),
      ['longest wait', formatWireDuration(queue?.oldest)],
      ['node keys', capitalise(printable(nodeKeys?.mode ?? 'off'))],
      ['profiles', profiles ? `${profiles.profiles}, loaded ${ago(profiles.loadedAt, view)}` : ''],
      ['revision', printable(shortRevision(profiles?.revision ?? ''))],
      ['helper', profiles?.hasHelper === false ? 'None' : helper],
      ['event log', counted(stored, 'event')],
      ['lost events', { text: log?.lost ? String(log.lost) : '', style: 'bad' }],
      ['subscribers', String(log?.subscribers ?? 0)],
    ]),
    discovery: status.discoveries.map((each) => discoveryRow(each, view)),
    webhooks: (webhooks?.webhooks ?? []).map((each) => webhookRow(each, view)),
    credentials: status.credentials.map((each) => credentialRow(each, view)),
  };
}

function processFields(
  { ready, version, startedAt, workers, queue }: GetStatusResponse,
  view: View,
): Field[] {
  return [
    ['status', ready ? { text: 'Ready', style: 'good' } : { text: 'Not ready', style: 'bad' }],
    ['version', printable(version)],
    ['uptime', formatDistance(startedAt, view)],
    ['workers', workers ? `${workers.busy} of ${workers.total} busy` : ''],
    ['queue', queue ? counted(queue.entries, 'node') : ''],
  ];
}

/** Empty if there are no items. */
function shareOf<T>(items: readonly T[], isGood: (item: T) => boolean, word: string): StyledText {
  const good = items.filter(isGood).length;
  const text = items.length === 0 ? '' : `${good} of ${items.length} ${word}`;
  return { text, style: good < items.length ? 'bad' : undefined };
}

function discoveryRow(discovery: DiscoveryStatus, view: View): ServiceRow {
  const { address, instanceAddress, connected, since, lastError } = discovery;
  return {
    name: printable(instanceAddress === undefined ? address : `${address} (${instanceAddress})`),
    state: connected ? { text: 'Connected', tone: 'good' } : { text: 'Disconnected', tone: 'bad' },
    details: [since && `Since ${formatClock(since, view)}`, !connected && summariseLines(lastError)].filter(
      isText,
    ),
  };
}

function webhookRow(webhook: Webhook, view: View): ServiceRow {
  const { name, state, lagEvents, lastDeliveredAt, lastError, owner } = webhook;
  const isHealthy = state === WebhookState.OK;
  const delivery = lastDeliveredAt ? `Last delivery ${ago(lastDeliveredAt, view)}` : 'No delivery yet';
  return {
    name: printable(name),
    state: isHealthy
      ? { text: 'Healthy', tone: 'good' }
      : { text: labelOf(enumName(WebhookState, state)), tone: 'bad' },
    details: [
      `${delivery}, ${counted(Number(lagEvents), 'event')} behind${owner && `, on member ${printable(owner)}`}`,
      !isHealthy && capitalise(summariseLines(lastError)),
    ].filter(isText),
  };
}

function credentialRow(credential: CredentialStatus, view: View): ServiceRow {
  const { name, expiresAt, message } = credential;
  const { tone } = toned(credentialLine(credential, view));
  const text = tone === 'bad' ? 'Invalid' : 'Expires soon';
  return {
    name: printable(name),
    state: tone === 'neutral' ? { text: 'Valid', tone: 'good' } : { text, tone },
    details: [
      expiresAt ? `Valid until ${formatClock(expiresAt, view)}` : 'Does not expire',
      capitalise(summariseLines(message)),
    ].filter(isText),
  };
}

function isText(value: string | false | undefined): value is string {
  return Boolean(value);
}
