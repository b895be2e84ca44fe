// Detects the findings of a node that is not confirmed.

import { refusalAdvice } from '../../../shared/refusals/advice.js';
import { count } from '../../../shared/text.js';
import { issuerOutageOf } from '../model/join.js';
import { lastFinishedRun, type NodeRecord, type RecordedRun } from '../model/node-record.js';
import { refusalReason } from '../model/outcome.js';
import { describeLastRun } from './last-run.js';
import { adviceFor } from './remediation.js';
import type { Detected, Subject } from './subject.js';

const forgetIfGone = 'If the machine is gone for good, run "slipway identity forget NAME"';

/** `slipway provision` cannot reach a node in provisioning mode after these failures. */
const stepsWithoutRetry: ReadonlyMap<string, string> = new Map([
  ['NODE_GONE', forgetIfGone],
  ['CONFIRMATION_MISSED', forgetIfGone],
  ['NOT_PROVISIONING', ''],
]);

/** A node keeps its reason while it is retried, so this finding does not flicker. */
export function provisioningFailed({ record }: Subject): Detected {
  const { state, reason, message, loop } = record;
  if (state === 'CONFIRMED' || state === 'SHUT_DOWN' || isRefusedNewcomer(record)) return undefined;
  if (loop !== undefined)
    return {
      cause: `has returned to provisioning mode ${count(loop.times, 'time')} in a short time`,
      reason,
      advice: loopAdvice,
    };
  // A failed rollback has its own finding.
  if (reason === '' || reason === 'ROLLBACK_FAILED') return undefined;
  const remedy = adviceFor(reason);
  const step = stepsWithoutRetry.get(reason);
  return {
    cause: `could not be provisioned: ${reason}`,
    details: message,
    reason,
    remedy,
    advice: step,
  };
}

export const loopAdvice =
  "Check plugin.choria.server.provision in its configuration, and check the node's log and disk";

/** A refusal is the site's own decision, unless it leaves a node that once worked without a configuration. */
function isRefusedNewcomer({ reason, confirmed }: NodeRecord): boolean {
  return reason === refusalReason && confirmed === undefined;
}

export function provisioningRefused({ record }: Subject): Detected {
  if (record.state === 'CONFIRMED' || record.state === 'SHUT_DOWN' || !isRefusedNewcomer(record))
    return undefined;
  return { cause: 'is refused by its profile or the helper', details: record.message, reason: record.reason };
}

export function issuerUnavailable({ record }: Subject): Detected {
  const details = issuerOutageOf(deferredEnrolment(record)?.message);
  return details === undefined ? undefined : { cause: 'is waiting for the JWT issuer', details };
}

/** Returns the node's last run if it was deferred at ENROL. */
function deferredEnrolment(record: NodeRecord): RecordedRun | undefined {
  const run = lastFinishedRun(record);
  return isDeferred(record) && run?.lastStep === 'ENROL' ? run : undefined;
}

export function enrolmentPending({ record, site }: Subject): Detected {
  const run = deferredEnrolment(record);
  if (run === undefined || issuerOutageOf(run.message) !== undefined) return undefined;
  const { identity, message } = record;
  const applicant = site.applicants.get(identity);
  const advice =
    applicant === undefined
      ? undefined
      : refusalAdvice(applicant.reason, { identity, nodeKey: applicant.nodeKey });
  const details = applicant?.reason === 'TOKEN_REVOKED' ? 'its token is revoked' : message;
  return { cause: 'is not enrolled yet', details, advice };
}

export function provisioningDeferred({ record }: Subject): Detected {
  const run = lastFinishedRun(record);
  if (!isDeferred(record) || run?.lastStep === 'ENROL') return undefined;
  return {
    cause: 'had its provisioning deferred',
    details: record.message,
    remedy: describeLastRun(run).advice,
  };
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
  return { cause, since: record.stateSince };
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
