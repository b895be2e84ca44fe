// Converts the provisioner's status to its API form.

import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type {
  BreakerStatus,
  CredentialStatus,
  DiscoveryStatus,
  GetStatusResponse,
  LogStatus,
  QueueStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import type { WatchStatus } from '../cycle/sightings/watch.ts';
import { bySeverity } from '../model/problem.ts';
import type { CredentialState } from '../monitoring/status/credentials.ts';
import type { EventLogStatus, ProvisionerStatus } from '../monitoring/status/status.ts';
import { toPauseStatus } from './convert-pause.ts';

/**
 * Builds the GetStatus response. Fields that do not apply, such as a missing event log or expiry, are unset.
 */
export function toStatus(status: ProvisionerStatus): GetStatusResponse {
  const { readiness, scheduler, bounds, confirmations, profiles } = status;
  return {
    site: status.site,
    provisioner: status.provisioner,
    version: status.version,
    startedAt: toTimestamp(status.startedAt),
    ready: readiness.ready,
    notReadyBecause: readiness.ready ? '' : readiness.why,
    siteProblems: {
      problems: status.problems.toSorted(bySeverity).map((each) => ({ ...each, members: [] })),
    },
    pause: toPauseStatus(status.pause),
    queue: toQueueStatus(status),
    workers: { busy: scheduler.busyWorkers, total: bounds.workers },
    hosts: {
      queued: scheduler.hosts.QUEUED,
      running: scheduler.hosts.RUNNING,
      held: scheduler.hosts.HELD,
      backingOff: scheduler.hosts.BACKING_OFF,
    },
    rates: status.perSecond,
    outcomes: status.outcomes.map(({ outcome, reason, count }) => ({
      outcome: Outcome[outcome],
      reason,
      count: BigInt(count),
    })),
    confirmations: {
      pending: confirmations.pending,
      confirmed: BigInt(confirmations.confirmed),
      missed: BigInt(confirmations.missed),
    },
    breaker: toBreakerStatus(status),
    discoveries: status.discoveries.map(toDiscoveryStatus),
    log: status.log && toLogStatus(status.log),
    credentials: status.credentials.map(toCredentialStatus),
    ...(profiles && { profiles: { ...profiles, loadedAt: toTimestamp(profiles.loadedAt) } }),
  };
}

function toQueueStatus({ scheduler, bounds, dropped }: ProvisionerStatus): QueueStatus {
  return {
    entries: scheduler.queued,
    limit: bounds.queueLimit,
    oldest: scheduler.queued === 0 ? undefined : toDuration(scheduler.oldestQueuedMs),
    dropped: BigInt(dropped),
  };
}

function toBreakerStatus({ breaker, bounds }: ProvisionerStatus): BreakerStatus {
  const { failuresInRow, reason, message, open } = breaker;
  return {
    open: open !== undefined,
    failures: failuresInRow,
    limit: bounds.breakerLimit,
    since: open && toTimestamp(open.since),
    nextProbeAt: open && toTimestamp(open.nextProbeAt),
    reason,
    message,
  };
}

function toDiscoveryStatus(watch: WatchStatus): DiscoveryStatus {
  return {
    address: watch.discovery,
    instanceAddress: watch.address === watch.discovery ? undefined : watch.address,
    connected: watch.connected,
    since: toTimestamp(watch.since),
    epoch: watch.epoch,
    revision: watch.revision,
    interval: watch.intervalMs === undefined ? undefined : toDuration(watch.intervalMs),
    skipped: BigInt(watch.skipped),
    lastError: watch.lastError,
  };
}

function toLogStatus(log: EventLogStatus): LogStatus {
  return {
    logId: log.logId,
    first: BigInt(log.first),
    last: BigInt(log.last),
    uncommittedBytes: BigInt(log.uncommittedBytes),
    failing: log.failing,
    error: log.error,
    lost: BigInt(log.lost),
    subscribers: log.subscribers,
  };
}

function toCredentialStatus({ name, expiresAt, whyNot, problem }: CredentialState): CredentialStatus {
  return {
    name,
    expiresAt: optionalTimestamp(expiresAt),
    usable: whyNot === undefined,
    message: whyNot ?? problem ?? '',
  };
}
