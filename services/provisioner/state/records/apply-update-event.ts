// Computes how updates, renewals and check-ins change a node's record. They never change its state.

import { findCause } from '../../../../shared/model/causes.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { credentialId } from '../../../../shared/model/installation.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { keepEnds } from '../../../../shared/text.ts';
import type { EventOf } from '../../model/event.ts';
import { lastFailedUpdate, unansweredUpdate } from '../../model/failed-update.ts';
import { isRenewable } from '../../model/node-condition.ts';
import type { NodeRecord, RecordedCheckIn, RecordedUpdate, UpdateState } from '../../model/node-record.ts';
import {
  checkInResolutionMs,
  concernsWholeNode,
  isOpen,
  lastDeliveredRun,
  type RenewalFailure,
  type WaitingRenewal,
} from '../../model/node-record.ts';
import { fellBack } from './apply-agent-upgrade.ts';
import { maxMessageLength } from './apply-to-run.ts';
import type { Change } from './record-change.ts';
import { storableText } from './storable-text.ts';

export function updated(
  record: NodeRecord,
  event: EventOf<'UPDATE_STARTED' | 'UPDATE_FINISHED' | 'UPDATE_CONFIRMED' | 'UPDATE_FAILED'>,
  at: number,
): Change {
  const { runId } = event;
  const slot = event.renewal ? 'renewal' : 'update';
  const run = record[slot]?.runId === runId ? record[slot] : undefined;
  const moved = (state: UpdateState, details: Partial<RecordedUpdate> = {}): Change => {
    if (run === undefined) return undefined;
    const message = storableText(details.message ?? '', maxMessageLength);
    const next = { ...run, state, since: at, reason: '', ...details, message };
    return { [slot]: next, ...(event.renewal && state === 'FAILED' && renewalFailed(record, next)) };
  };
  switch (event.type) {
    case 'UPDATE_STARTED': {
      const { force, revision, deadline, credentials, cause, fingerprint, allowRemoval, rollout } = event;
      const request = { by: storableText(event.by, 255), force, revision, deadline, credentials, cause };
      const pending: RecordedUpdate = {
        runId,
        ...request,
        fingerprint,
        allowRemoval,
        rollout,
        state: 'PENDING',
        since: at,
        ...(!event.renewal && { requestedAt: at }),
        reason: '',
        message: '',
      };
      if (run !== undefined) return undefined;
      return event.renewal
        ? { renewal: pending }
        : { update: pending, earlierFailure: lastFailedUpdate(record) };
    }
    case 'UPDATE_FINISHED':
      // The node's report can arrive before the run ends.
      if (run?.state !== 'PENDING') return undefined;
      return {
        ...moved(event.state, {
          reason: event.reason,
          message: event.message,
          ...(event.cause && { failureCause: event.cause }),
        }),
        // The operator has accepted the node's configuration, even if it is that of an old snapshot.
        ...(event.state === 'UNCHANGED' &&
          !event.renewal && { ...source(event), lastDelivered: record.installation?.configurationId }),
        // The node has not confirmed the request, so there is nothing to retry.
        ...(event.state === 'UNCHANGED' &&
          isOnRequest(run) && {
            renewalFailures: record.renewalFailures?.filter(
              (each) => !run.credentials?.includes(credentialId(each)),
            ),
          }),
      };
    case 'UPDATE_CONFIRMED':
      return {
        ...moved('CONFIRMED'),
        ...source(event),
        ...(withoutSecrets(event.revision) !== withoutSecrets(record.revision ?? '') && {
          previousRevision: record.revision,
        }),
        certificates: event.certificates,
        updatedBy: runId,
        ...(!event.renewal && { lastDelivered: runId }),
        ...(run?.force && { forcedBy: runId }),
        // The service of a credential that still fails has not been activated.
        ...(!record.renewalFailures?.some(
          (each) => run?.credentials?.includes(credentialId(each)) === false,
        ) && {
          rollbackFailedAt: undefined,
        }),
        credentialExpiresAt: event.credentialExpiresAt,
        // If the update has kept a certificate whose renewal fails, `renewalFailures` still shows that.
        ...(!event.renewal && record.renewal?.state === 'FAILED' && { renewal: undefined }),
      };
    case 'UPDATE_FAILED': {
      const failed = moved('FAILED', {
        reason: event.reason,
        failureCause: event.cause,
        message: findCause(event.reason)?.isAfterDelivery
          ? keepEnds(event.message, maxMessageLength)
          : event.message,
      });
      // Only a fallback can follow a confirmation.
      if (event.cause === 'AGENT_FELL_BACK') return { ...failed, ...fellBack(record, event, at) };
      if (run === undefined || run.state === 'CONFIRMED') return undefined;
      return { ...failed, ...(event.reason === 'ROLLBACK_FAILED' && { rollbackFailedAt: at }) };
    }
  }
}

function isOnRequest({ cause }: RecordedUpdate): boolean {
  return cause === 'REQUESTED' || cause === 'CA_ROTATED';
}

/** Notes a failure for each credential of the renewal that needs one. */
function renewalFailed({ installation, renewalFailures = [] }: NodeRecord, renewal: RecordedUpdate): Change {
  const { runId, since, reason, failureCause, message, credentials } = renewal;
  if (concernsWholeNode(reason)) return undefined;
  const wasAlone = credentials?.length === 1;
  const failures = installation?.credentials.flatMap((credential): RenewalFailure | [] => {
    const { kind, name } = credential;
    const id = credentialId(credential);
    const last = renewalFailures.find((each) => credentialId(each) === id);
    if (credentials?.includes(id) === false) return last ?? [];
    const wasRequested = isOnRequest(renewal) || last?.wasRequested === true;
    if (!wasRequested && !isRenewable(credential, since)) return last ?? [];
    // A run fails twice if the node reports its rollback after the timeout.
    if (last?.runId === runId) return { ...last, since, reason, failureCause, message };
    const { attempts = 0, groupAttempts = 0 } = last ?? {};
    const counts = {
      attempts: wasAlone ? attempts + 1 : attempts,
      groupAttempts: wasAlone ? 0 : groupAttempts + 1,
    };
    return {
      kind,
      ...(name && { name }),
      ...counts,
      runId,
      since,
      reason,
      failureCause,
      message,
      wasRequested,
    };
  });
  return { renewalFailures: failures };
}

/** Replaces the credentials' earlier waits and failures. It needs no event, because after a crash the next run repeats it. */
export function renewalsWait(record: NodeRecord, waits: readonly WaitingRenewal[]): Change {
  const ids = waits.map(({ id }) => id);
  const others = record.waitingRenewals?.filter(({ id }) => !ids.includes(id)) ?? [];
  return {
    waitingRenewals: [...others, ...waits],
    renewalFailures: record.renewalFailures?.filter((each) => !ids.includes(credentialId(each))),
  };
}

/** Makes the run that an enrolled node reports the confirmed one. The site's last delivery stays what it was. */
export function runReplaced(
  record: NodeRecord,
  runId: RunId,
  configurationDigest: string,
  at: number,
): Change {
  if (record.confirmed?.runId === runId) return undefined;
  return {
    ...updatesEnded(record),
    confirmed: { at, runId, configurationDigest },
    lastDelivered: lastDeliveredRun(record),
    credentialExpiresAt: undefined,
    profile: undefined,
    revision: undefined,
    certificates: undefined,
  };
}

function source({ profile, revision }: { readonly profile: string; readonly revision: string }): Change {
  return { profile: profile || undefined, revision: revision || undefined };
}

/** A new provisioning replaces the results of earlier updates. An open one still gets its own result. */
export function updatesEnded({ update, renewal }: NodeRecord): Change {
  return {
    updatedBy: undefined,
    previousRevision: undefined,
    earlierFailure: undefined,
    missedUpdate: undefined,
    agentFallback: undefined,
    rollbackFailedAt: undefined,
    checkIn: undefined,
    installation: undefined,
    assessment: undefined,
    renewalFailures: undefined,
    waitingRenewals: undefined,
    update: isOpen(update) ? update : undefined,
    renewal: isOpen(renewal) ? renewal : undefined,
  };
}

/** @param checkIn its time is when discovery received the report */
export function checkedIn(record: NodeRecord, checkIn: RecordedCheckIn, now: number): Change {
  const last = record.checkIn;
  // A time in the future comes from a clock that has since been corrected.
  if (last === undefined || last.at > now) return { checkIn };
  const isSame =
    last.caStatement === checkIn.caStatement && last.trustedCas.join() === checkIn.trustedCas.join();
  const isSlower = (checkIn.intervalMs ?? 0) > (last.intervalMs ?? 0);
  const isRoutine = isSame && !isSlower && unansweredUpdate(record) === undefined;
  return checkIn.at < last.at + (isRoutine ? checkInResolutionMs : 0) ? undefined : { checkIn };
}
