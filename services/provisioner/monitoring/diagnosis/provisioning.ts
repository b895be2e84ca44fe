// Detects the findings of a node that is not confirmed.

import { pausedAdvice } from '../../../../shared/grpc/obstacle.ts';
import type { Advice } from '../../../../shared/model/advice.ts';
import { causes, findCause } from '../../../../shared/model/causes.ts';
import { count } from '../../../../shared/text.ts';
import {
  isRefusedNewcomer,
  lastFinishedRun,
  type NodeRecord,
  type RecordedRun,
} from '../../model/node-record.ts';
import { explain } from './circumstances.ts';
import type { Detected, Subject } from './subject.ts';

const forgetIfGone = 'If the machine is gone for good, run "slipway identity forget NAME"';

/** `slipway provision` cannot reach a node in provisioning mode after these failures. */
const stepsWithoutRetry: ReadonlyMap<string, Advice> = new Map<string, Advice>([
  ['NODE_GONE', forgetIfGone],
  ['CONFIRMATION_MISSED', forgetIfGone],
  ['NOT_PROVISIONING', []],
]);

/** A node keeps its reason while it is retried, so this finding does not flicker. */
export function provisioningFailed(subject: Subject): Detected {
  const { record, site } = subject;
  const { state, reason, message, loop } = record;
  if (state === 'CONFIRMED' || state === 'SHUT_DOWN' || isRefusedNewcomer(record)) return undefined;
  if (loop !== undefined)
    return {
      cause: `has returned to provisioning mode ${count(loop.times, 'time')} in a short time`,
      reason,
      advice: "Check plugin.choria.server.provision in its configuration, and check the node's log and disk",
    };
  // A failed rollback has its own finding.
  if (reason === '' || reason === 'ROLLBACK_FAILED') return undefined;
  const machine = (reason === 'KEY_MISMATCH' ? site.claims : site.applicants).get(record.identity);
  return {
    ...explain(subject, 'could not be provisioned', reason, record.cause),
    ...(findCause(reason)?.isAfterDelivery && { origin: record.revision }),
    details: message,
    reason,
    nodeKey: reason === 'KEY_MISMATCH' || reason === 'TOKEN_EXHAUSTED' ? machine?.nodeKey : undefined,
    advice: stepsWithoutRetry.get(reason),
  };
}

export function provisioningRefused(subject: Subject): Detected {
  const { record } = subject;
  const { state, reason, message } = record;
  if (state === 'CONFIRMED' || state === 'SHUT_DOWN' || !isRefusedNewcomer(record)) return undefined;
  const run = lastFinishedRun(record);
  if (run?.outcome !== 'FAILED')
    return { ...explain(subject, 'is not provisioned', reason, record.cause), details: message, reason };
  // A record keeps the refusal only if the node has left before a new decision.
  const advice = [causes.UNREACHABLE.remedy, forgetIfGone];
  return { cause: 'was refused, and no longer responds', details: run.message, reason, advice };
}

export function issuerUnavailable({ record }: Subject): Detected {
  const run = deferredRun(record);
  if (run?.cause !== 'ISSUER_UNAVAILABLE') return undefined;
  return { cause: 'is waiting for the JWT issuer', details: run.message };
}

export function enrolmentPending(subject: Subject): Detected {
  const { record, site } = subject;
  const run = deferredRun(record);
  if (run?.lastStep !== 'ENROL' || run.cause === 'ISSUER_UNAVAILABLE') return undefined;
  const effect = 'is not enrolled yet';
  const machine = site.applicants.get(record.identity);
  if (machine !== undefined)
    return { ...explain(subject, effect, machine.reason), nodeKey: machine.nodeKey, advice: [] };
  // The operator may have acted since the machine's last attempt.
  if (run.cause === 'APPROVAL_REQUIRED' || (run.cause === 'ENROLMENT_CLOSED' && !site.isEnrolmentClosed))
    return site.isPaused
      ? { cause: effect, origin: 'PAUSED', advice: pausedAdvice }
      : { cause: effect, origin: 'APPROVAL_REQUIRED' };
  const found = explain(subject, effect, run.cause);
  return { ...found, details: run.message, advice: found.remedy && [] };
}

export function provisioningDeferred(subject: Subject): Detected {
  const { record } = subject;
  const run = lastFinishedRun(record);
  if (!isDeferred(record) || run?.lastStep === 'ENROL') return undefined;
  const code = run?.cause ?? 'DEFERRED';
  const found = explain(subject, 'is not provisioned yet', code);
  if (code === 'NO_PROFILE') return found;
  if (code === 'NO_REVISION') return { ...found, advice: [] };
  return { ...found, details: record.message, advice: code === 'AGENT_DOWNLOADING' ? [] : undefined };
}

function deferredRun(record: NodeRecord): RecordedRun | undefined {
  return isDeferred(record) ? lastFinishedRun(record) : undefined;
}

/** Also true while a deferred node is retried. */
function isDeferred(record: NodeRecord): boolean {
  const { state, reason, reprovisionedBy } = record;
  if (state === 'DEFERRED') return true;
  const isRetried =
    (state === 'WAITING' || state === 'RUNNING') && reason === '' && reprovisionedBy === undefined;
  return isRetried && lastFinishedRun(record)?.outcome === 'DEFERRED';
}

const progress: Partial<Record<NodeRecord['state'], string>> = {
  WAITING: 'waits to be provisioned',
  RUNNING: 'is being provisioned',
  AWAITING_CONFIRMATION: 'has its configuration, and has not confirmed it yet',
};

export function provisioning({ record }: Subject): Detected {
  const cause = progress[record.state];
  if (cause === undefined || record.reason !== '' || record.loop !== undefined || isDeferred(record))
    return undefined;
  const since = record.stateSince;
  if (record.state === 'AWAITING_CONFIRMATION')
    return {
      cause,
      since,
      advice: `Wait for the node's hooks to finish. If they have, check that ${record.source === 'PROBED' ? 'the provisioner can reach its agent' : 'its agent can reach discovery'}`,
    };
  const run = lastFinishedRun(record);
  if (run?.outcome !== 'SUPERSEDED') return { cause, since, details: record.message };
  const advice = 'If this repeats, check why the node keeps rebooting, or look for a second provisioner';
  return { cause, since, details: run.message, advice };
}

export function shutDown({ record }: Subject): Detected {
  if (record.state !== 'SHUT_DOWN' || isRetired(record)) return undefined;
  return { cause: 'was shut down', details: record.message, since: record.stateSince };
}

export function retired({ record }: Subject): Detected {
  if (!isRetired(record)) return undefined;
  return {
    cause: 'is retired, so the site refuses its machine',
    details: record.message,
    since: record.retiredAt,
  };
}

function isRetired({ state, reason }: NodeRecord): boolean {
  return state === 'SHUT_DOWN' && reason === 'NODE_RETIRED';
}
