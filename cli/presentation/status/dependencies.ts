// Formats the lines of `slipway status` for the site's problems, the profiles, the helper, discovery, the event log and credentials.

import type { SiteProblem } from '../../../shared/gen/slipway/provisioner/v1/problems.js';
import type {
  BreakerStatus,
  CredentialStatus,
  DiscoveryStatus,
  LogStatus,
  ProfilesStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { noRevisionMessage } from '../../../shared/grpc/obstacle.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { summariseLines } from '../text/multiline.js';
import type { StyledText } from '../text/style.js';
import { formatSince, formatTime, formatWireDuration } from '../text/time.js';
import type { View } from '../text/view.js';

/** Describes a problem without its remedy. */
export function problemText({ message, members }: SiteProblem): string {
  return (
    summariseLines(message) + (members.length > 0 ? ` (reported by ${printable(members.join(', '))})` : '')
  );
}

export function siteProblemLine(problem: SiteProblem): StyledText {
  const { severity, advice } = problem;
  const text = `${printable(severity.toLowerCase())}: ${problemText(problem)}. ${printable(advice).replaceAll('`', '"')}`;
  return { text, style: severity === 'WARNING' ? 'busy' : 'bad' };
}

export function profilesLines(status: ProfilesStatus | undefined, view: View): StyledText[] {
  if (status === undefined) return [];
  const { profiles, dataRows, revision, loadedAt, problem, publication } = status;
  if (publication?.whyNone)
    return [{ text: printable(noRevisionMessage(publication.whyNone)), style: 'bad' }];
  const by = publication ? ` published by ${printable(publication.publishedBy)}` : '';
  const counts = `${count(profiles, 'profile')}, ${count(dataRows, 'data row')}`;
  const inUse = `${counts}; revision ${printable(revision)}${by}, in use ${formatSince(loadedAt, view)}`;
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

/** Credentials that expire within this time are highlighted. */
const expiryWarningMs = 7 * 86_400_000;

function colon(text: string): string {
  return text === '' ? '' : `: ${summariseLines(text)}`;
}
