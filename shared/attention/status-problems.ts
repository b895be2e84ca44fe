// Derives the problems that the site's status shows, but that no provisioner lists. `slipway status`, the dashboard and
// the announcements all take them from here.
//
// They stay out of `siteProblems`, because a listed problem also reaches /readyz and the alert SlipwaySiteProblem. Some
// need the answers of all members. Others are the early stage of a listed problem, and have its kind and subject: a webhook
// appears here at its first failure, and is listed once its events have waited for 5 minutes.

import type { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import { type ListWebhooksResponse, WebhookState } from '../gen/slipway/provisioner/v1/webhooks.ts';
import { allKinds, type KindOfProblem } from './kinds.ts';

export interface StatusProblem extends Pick<KindOfProblem, 'severity' | 'advice'> {
  readonly kind: keyof typeof allKinds;
  readonly subject: string;
  /** It reaches chat rooms, so it quotes no error and no operator's message. */
  readonly message: string;
}

/** A credential that expires within this time needs attention, however short its lifetime is. */
export const expiryWarningMs = 7 * 86_400_000;

/**
 * Returns no problem with the kind and the subject of a listed one.
 *
 * @param now Unix milliseconds
 */
export function statusProblems(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  now: number,
): StatusProblem[] {
  const listed = status.siteProblems?.problems ?? [];
  const pause = status.pause?.paused ? [problem('PAUSED', 'site', 'provisioning is paused')] : [];
  // A halted copy's other problems follow from that.
  if (listed.some(({ kind }) => kind === 'ORIGINAL_RUNNING')) return pause;
  const all = [
    ...pause,
    ...provisionerProblems(status),
    ...memberProblems(status),
    ...discoveryProblems(status),
    ...webhookProblems(webhooks),
    ...expiryProblems(status, now),
  ];
  return all.filter(
    (each) => !listed.some(({ kind, subject }) => kind === each.kind && subject === each.subject),
  );
}

function provisionerProblems({ ready, siteProblems, log, queue }: GetStatusResponse): StatusProblem[] {
  const problems: StatusProblem[] = [];
  // Each problem that makes a provisioner not ready is critical, and gives the reason.
  const hasCriticalProblem = siteProblems?.problems.some(({ severity }) => severity === 'CRITICAL');
  if (!ready && !hasCriticalProblem)
    problems.push(problem('NOT_READY', 'provisioner', 'the provisioner is not ready'));
  if (log !== undefined && log.lost > 0n)
    problems.push(problem('EVENTS_LOST', 'event log', 'events could not be written, and are lost'));
  if (queue !== undefined && queue.entries >= queue.limit)
    problems.push(problem('QUEUE_FULL', 'queue', 'the queue is full'));
  return problems;
}

/** A member is listed only once its heartbeats have stopped. */
function memberProblems({ cluster }: GetStatusResponse): StatusProblem[] {
  if (cluster === undefined) return [];
  const haveAllAnswered = cluster.members.every(({ status }) => status !== undefined);
  if (haveAllAnswered && cluster.unownedPartitions > 0)
    return [problem('MEMBER_DOWN', 'cluster', 'some nodes have no owner')];
  return cluster.members
    .filter(({ error }) => error !== '')
    .map(({ name }) => problem('MEMBER_DOWN', name, `member ${name} does not answer`));
}

/** While other instances are watched, an instance is listed only once an attempt to watch it has failed. */
function discoveryProblems({ discoveries }: GetStatusResponse): StatusProblem[] {
  const addresses = discoveries
    .filter(({ connected }) => !connected)
    .map(({ address, instanceAddress = address }) => instanceAddress);
  if (addresses.length === 0) return [];
  const message = `discovery ${addresses.join(', ')} is not watched`;
  return [problem('DISCOVERY_UNREACHABLE', 'discovery', message, 'WARNING')];
}

function webhookProblems(response: ListWebhooksResponse | undefined): StatusProblem[] {
  return (response?.webhooks ?? [])
    .filter(({ state }) => state !== WebhookState.OK)
    .map(({ name }) => problem('WEBHOOK_FAILING', name, `webhook ${name} fails`));
}

/** A short-lived credential is listed only in the last quarter of its lifetime. One with an error is always listed. */
function expiryProblems({ credentials }: GetStatusResponse, now: number): StatusProblem[] {
  return credentials.flatMap(({ name, usable, message, expiresAt }) => {
    const hasError = !usable || message !== '';
    if (hasError || expiresAt === undefined) return [];
    if (expiresAt.getTime() - now >= expiryWarningMs) return [];
    return problem('CREDENTIAL_EXPIRY', name, `${name} expires at ${expiresAt.toISOString()}`, 'WARNING');
  });
}

function problem(
  kind: StatusProblem['kind'],
  subject: string,
  message: string,
  severity: StatusProblem['severity'] = allKinds[kind].severity,
): StatusProblem {
  return { kind, subject, severity, message, advice: allKinds[kind].advice };
}
