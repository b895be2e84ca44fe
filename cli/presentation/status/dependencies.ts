// Formats the lines of `slipway status` for the provisioner's components and dependencies.

import { expiryWarningMs } from '../../../shared/attention/status-problems.ts';
import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type {
  BreakerStatus,
  CredentialStatus,
  DiscoveryStatus,
  GetStatusResponse,
  LogStatus,
  ProfilesStatus,
  QueueStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  type ListWebhooksResponse,
  WebhookState,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { noRevisionMessage } from '../../../shared/grpc/obstacle.ts';
import { shortRevision, withoutSecrets } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { changeAuthor, changeName } from '../describe/changes.ts';
import { enumName } from '../text/enum-name.ts';
import { summariseLines } from '../text/multiline.ts';
import type { StyledText } from '../text/style.ts';
import { formatSince, formatTime, formatWireDuration } from '../text/time.ts';
import type { View } from '../text/view.ts';

/** @param change the latest change that has published a revision; it is named instead of that revision */
export function profilesLines(status: ProfilesStatus | undefined, view: View, change?: Change): StyledText[] {
  if (status === undefined) return [];
  const { profiles, dataRows, revision, loadedAt, problem, publication } = status;
  if (publication?.whyNone)
    return [{ text: printable(noRevisionMessage(publication.whyNone)), style: 'bad' }];
  const by = publication ? ` published by ${printable(publication.publishedBy)}` : '';
  const counts = `${count(profiles, 'profile')}, ${count(dataRows, 'data row')}`;
  const source =
    change?.revision === withoutSecrets(revision)
      ? `change ${changeName(change)} by ${changeAuthor(change)}`
      : `revision ${printable(shortRevision(revision))}${by}`;
  const inUse = `${counts}; ${source}, in use ${formatSince(loadedAt, view)}`;
  if (problem === '') return [inUse];
  return [inUse, { text: `the changed files are invalid and are not in use${colon(problem)}`, style: 'bad' }];
}

export function breakerLine(breaker: BreakerStatus | undefined, view: View): StyledText {
  if (breaker === undefined) return '';
  const { open, failures, limit, reason } = breaker;
  if (!open && failures === 0) return 'ok';
  const last = reason === '' ? '' : `; last error: ${printable(reason)}${colon(breaker.message)}`;
  const streak = `${count(failures, 'failure')} in a row`;
  if (!open) return `${streak}; the circuit breaker opens at ${limit}${last}`;
  const { nextProbeAt } = breaker;
  const isDue = nextProbeAt === undefined || nextProbeAt.getTime() < view.now;
  const probe = isDue ? '; the next run is a probe' : `; next probe ${formatTime(nextProbeAt, view)}`;
  const text = `failing: runs suspended ${formatSince(breaker.since, view)}, after ${streak}${probe}${last}`;
  return { text, style: 'bad' };
}

export function discoveryLines(discovery: DiscoveryStatus, view: View): StyledText[] {
  const { address, connected, epoch, interval, revision, skipped, lastError } = discovery;
  const { instanceAddress } = discovery;
  const name = printable(instanceAddress === undefined ? address : `${address} (${instanceAddress})`);
  const skippedNote = skipped === 0n ? '' : `; ${count(skipped, 'event')} invalid and skipped`;
  if (!connected) {
    const text = `${name}: disconnected ${formatSince(discovery.since, view)}${colon(lastError)}${skippedNote}`;
    return [{ text, style: 'bad' }];
  }
  const intervalNote =
    interval === undefined ? '' : `, nodes are sighted every ${formatWireDuration(interval)}`;
  const revisionNote = epoch === '' ? '' : `, revision ${revision}`;
  return [
    `${name}: connected ${formatSince(discovery.since, view)}${intervalNote}${revisionNote}${skippedNote}`,
  ];
}

export function logLines(log: LogStatus | undefined): StyledText[] {
  if (log === undefined) return [];
  const { logId, first, last, lost, failing, error, subscribers, uncommittedBytes } = log;
  const range = last === 0n ? 'empty' : `${first} to ${last}`;
  const waiting =
    uncommittedBytes > 1_048_576n ? `, ${uncommittedBytes / 1_048_576n} MiB not written yet` : '';
  const lines: StyledText[] = [
    `${range} in log ${printable(logId)}${waiting}; ${count(subscribers, 'subscriber')}`,
  ];
  if (failing) lines.push({ text: `cannot be written${colon(error)}`, style: 'bad' });
  if (lost > 0n)
    lines.push({
      text: `${count(lost, 'event')} could not be written and ${lost === 1n ? 'is' : 'are'} lost`,
      style: 'bad',
    });
  return lines;
}

export function credentialLine(credential: CredentialStatus, view: View): StyledText {
  const { name, expiresAt, usable, message } = credential;
  if (!usable)
    return { text: `${printable(name)}: unusable, so runs are blocked${colon(message)}`, style: 'bad' };
  if (message !== '') return { text: `${printable(name)}: ${printable(message)}`, style: 'bad' };
  if (expiresAt === undefined) return `${printable(name)}: does not expire`;
  const left = expiresAt.getTime() - view.now;
  const verb = left < 0 ? 'expired' : 'expires';
  const style = left < 0 ? 'bad' : left < expiryWarningMs ? 'busy' : undefined;
  return { text: `${printable(name)}: ${verb} ${formatTime(expiresAt, view)}`, style };
}

export function nodeKeysLine({ nodeKeys }: GetStatusResponse): StyledText {
  if (!nodeKeys?.enrolmentClosed) return printable(nodeKeys?.mode ?? '');
  // The site's problem has the advice, which depends on the cause.
  if (nodeKeys.storeIsNew) return { text: 'enrolment is closed, because the store is new', style: 'busy' };
  return { text: 'enrolment is closed; run "slipway identity open"', style: 'bad' };
}

export function queueLine(queue: QueueStatus | undefined): StyledText {
  if (queue === undefined) return '';
  const { entries, limit, oldest, dropped } = queue;
  const waits = oldest === undefined ? '' : `, the oldest has waited ${formatWireDuration(oldest)}`;
  const lost = dropped === 0n ? '' : `; ${count(dropped, 'sighting')} dropped`;
  const text = `${count(entries, 'host')} of at most ${limit}${waits}${lost}`;
  return { text, style: entries >= limit ? 'bad' : undefined };
}

/** Returns a line for each failing webhook, and one for all the others. */
export function webhookLines(response: ListWebhooksResponse | undefined): StyledText[] {
  const { webhooks = [] } = response ?? {};
  const failing = webhooks.filter(({ state }) => state !== WebhookState.OK);
  const lines = failing.map(({ name, state, lagEvents, lastError }): StyledText => {
    const summary = `${printable(name)}: ${enumName(WebhookState, state).toLowerCase()}, ${count(lagEvents, 'event')} behind`;
    return { text: lastError === '' ? summary : `${summary}; last error${colon(lastError)}`, style: 'bad' };
  });
  return failing.length === webhooks.length ? lines : [...lines, `${webhooks.length - failing.length} ok`];
}

function colon(text: string): string {
  return text === '' ? '' : `: ${summariseLines(text)}`;
}
