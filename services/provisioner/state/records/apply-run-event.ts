// Computes how the events of a run change its node's record.

import { activationReason } from '../../../../shared/model/activation-failure.ts';
import { findCause } from '../../../../shared/model/causes.ts';
import type { BootId, RunId } from '../../../../shared/model/identity.ts';
import { keepEnds } from '../../../../shared/text.ts';
import type { EventOf } from '../../model/event.ts';
import { lastUnconfirmedRun, maxConsecutiveUpgrades, recentUpgrades } from '../../model/node-past.ts';
import {
  findRun,
  isRefusedNewcomer,
  lastDeliveredRun,
  lastFinishedRun,
  type NodeRecord,
  type RecordedRun,
} from '../../model/node-record.ts';
import { applyToRun, maxMessageLength, startedRun } from './apply-to-run.ts';
import { updatesEnded } from './apply-update-event.ts';
import { type Change, failed, gone, idleState, returned, upgradesEnded } from './record-change.ts';
import { storableText } from './storable-text.ts';

export function started(record: NodeRecord, event: EventOf<'RUN_STARTED'>, at: number): Change {
  const { runId, address, failuresInRow: failures } = event;
  const change = {
    state: 'RUNNING',
    address,
    loop: undefined,
    released: undefined,
    reprovisionedBy: undefined,
  } as const;
  if (record.run?.runId === runId) return change;
  const { rollbacks } = record;
  return {
    ...change,
    run: startedRun(event, at),
    previousRun: lastFinishedRun(record),
    unconfirmedRun: lastUnconfirmedRun(record),
    failures,
    // Rollbacks expire together with the other failures.
    rollbacks: rollbacks && { ...rollbacks, count: Math.min(rollbacks.count, failures) },
  };
}

export function finished(record: NodeRecord, event: EventOf<'RUN_FINISHED'>, at: number): Change {
  const { runId, outcome, configurationDigest } = event;
  // Run IDs are ordered by time. A former owner of the node can log the end of its run after a newer run began.
  if (record.run !== undefined && record.run.runId > runId) return withRuns(record, event, at);
  const startedAt = at - Math.round(event.durationMs);
  const start = findRun(record, runId) ?? {
    runId,
    fence: '0',
    bootId: record.bootId as RecordedRun['bootId'],
    startedAt,
  };
  const run = applyToRun(start, event, at);
  const backoffEnd = event.nextState === 'BACKING_OFF' ? at + Math.floor(event.nextStateMs ?? 0) : undefined;
  const change = {
    ...countsAfter(record, run, event, at),
    run,
    previousRun: undefined,
    credentialExpiresAt:
      outcome === 'PROVISIONED' && configurationDigest !== ''
        ? event.credentialExpiresAt
        : (event.credentialExpiresAt ?? record.credentialExpiresAt),
    ...(configurationDigest !== '' && {
      profile: event.profile,
      revision: event.revision,
      certificates: event.certificates,
    }),
  };
  // The node's report can arrive before the run ends, and overrides the run's outcome.
  if (run.confirmation === 'ACTIVATION_FAILED') return { ...change, state: 'FAILED' };
  if (run.confirmation === 'CONFIRMED' || record.expectConfigured) return { ...change, state: 'CONFIRMED' };
  return {
    ...change,
    // A run that ends well does not reset the rollbacks; only a confirmation does.
    failures: Math.max(event.failuresInRow, record.rollbacks?.count ?? 0),
    nextRetryAt: backoffEnd,
    ...resultOf(record, event, run.message ?? ''),
    // The workload may be down until the node reports the result of another activation.
    ...(record.reason === 'ROLLBACK_FAILED' && { reason: record.reason, message: record.message }),
  };
}

/** Updates the counts that detect provisioning loops and upgrade loops. */
function countsAfter(
  record: NodeRecord,
  run: RecordedRun,
  event: EventOf<'RUN_FINISHED'>,
  at: number,
): Change {
  const { runId, bootId } = run;
  if (event.reason === 'PROVISIONING_ENABLED') return returned(record, runId, at);
  if (event.outcome === 'PROVISIONED' && run.confirmation !== 'ACTIVATION_FAILED')
    return { ...upgradesEnded(record, at), provisioned: { runId, bootId } };
  if (event.upgradedFrom === undefined || record.run?.outcome !== undefined) return undefined;
  const from = storableText(event.upgradedFrom, 255);
  return {
    upgrades: [...recentUpgrades(record, at).slice(1 - maxConsecutiveUpgrades), { bootId, at, from }],
  };
}

function resultOf(record: NodeRecord, event: EventOf<'RUN_FINISHED'>, message: string): Partial<NodeRecord> {
  // A refused machine is retried, and must not become a failure when its owner deletes it.
  if (isRefusedNewcomer(record) && hasLeftBeforeDecision(event)) return { state: 'REFUSED' };
  switch (event.outcome) {
    case 'PROVISIONED':
      // A run that skips a boot that is already provisioned has no confirmation of its own to wait for.
      if (record.run?.fence === '0' && event.configurationDigest === '') return { state: idleState(record) };
      return { state: 'AWAITING_CONFIRMATION', reason: '', message };
    case 'UPGRADED':
      return { state: 'WAITING', reason: '', message: `upgraded ${message}`.slice(0, maxMessageLength) };
    case 'SHUT_DOWN':
    case 'DEFERRED':
      return { state: event.outcome, reason: '', message };
    case 'REFUSED':
      return { state: 'REFUSED', reason: event.reason, cause: event.cause, message };
    case 'FAILED':
    case 'UPGRADE_FAILED':
      return failed(event.reason, message, event.cause);
    case 'SKIPPED_STALE':
      return record.reason === '' ? gone : { state: idleState(record) };
    case 'SUPERSEDED':
    case 'CANCELLED':
      return { state: idleState(record) };
  }
}

const stepsBeforeDecision = ['IDENTIFY', 'GET_JWT', 'ENROL', 'GENERATE_KEY', 'GET_INVENTORY', 'GENERATE_CSR'];

function hasLeftBeforeDecision({ reason, cause, lastStep = 'IDENTIFY' }: EventOf<'RUN_FINISHED'>): boolean {
  return findCause(cause ?? reason)?.mayHaveLeft === true && stepsBeforeDecision.includes(lastStep);
}

/** Returns false if a self-reported confirmation must not change the record. */
export function isOpenToReport({ expectConfigured, returnRequested }: NodeRecord): boolean {
  // A configured node's identity is free, so any machine with a token can report an invented run under it.
  return !expectConfigured || returnRequested === true;
}

export function confirmed(record: NodeRecord, event: EventOf<'NODE_CONFIRMED'>, at: number): Change {
  const { runId, onItsOwnWord, configurationDigest, serviceProblems } = event;
  const isLatest = record.run?.runId === runId;
  if (onItsOwnWord && !isLatest && !isOpenToReport(record)) return undefined;
  const runs = withRuns(record, event, at);
  // Discovery repeats a report for some time, even after the node has returned to provisioning mode.
  if (record.confirmed !== undefined && !isLatest && record.confirmed.runId >= runId) return runs;
  const bootId = findRun(record, runId)?.bootId;
  const confirmation = {
    ...runs,
    confirmed: { at, runId, bootId, configurationDigest, ...(serviceProblems && { serviceProblems }) },
    unconfirmedRun: undefined,
    rollbacks: undefined,
    ...(record.confirmed?.runId !== runId && {
      ...updatesEnded(record),
      lastDelivered: onItsOwnWord && !isLatest ? lastDeliveredRun(record) : runId,
    }),
  };
  const hasNewerRun = (record.run?.runId ?? '') > runId && record.state === 'AWAITING_CONFIRMATION';
  const wasReprovisioned = isLatest && record.reprovisionedBy !== undefined && record.state === 'WAITING';
  if (hasNewerRun) return confirmation;
  const change = { ...confirmation, ...confirmedContent(record, event) };
  if (wasReprovisioned) return change;
  // An operator has shut down a later boot than the run's. If the report is from yet another one, NODE_RECONFIRMED follows.
  if (isLatest && record.state === 'SHUT_DOWN' && record.bootId !== bootId)
    return { ...change, expectConfigured: true, failures: 0, configuredBoot: record.bootId as BootId };
  return {
    ...change,
    ...running(record, at),
    // The node has restarted, so the certificate of the configured boot is obsolete.
    certificateSha256: bootId === undefined || record.bootId === bootId ? '' : record.certificateSha256,
  };
}

/** Keeps the record from listing the certificates of another run. An enrolled node's check-in then provides them. */
function confirmedContent({ run, confirmed }: NodeRecord, event: EventOf<'NODE_CONFIRMED'>): Change {
  if (event.sent !== undefined) return event.sent;
  if (confirmed?.runId === event.runId) return undefined;
  const hasSentAnother = run !== undefined && run.runId !== event.runId && Boolean(run.configurationDigest);
  return event.onItsOwnWord || hasSentAnother ? { certificates: undefined } : undefined;
}

/** The node runs its confirmed configuration. */
export function running(record: NodeRecord, at: number): Change {
  return {
    ...upgradesEnded(record, at),
    state: 'CONFIRMED',
    reason: '',
    message: '',
    expectConfigured: true,
    returnRequested: undefined,
    reprovisionedBy: undefined,
    failures: 0,
    rollbacks: undefined,
    nextRetryAt: undefined,
  };
}

export function missed(record: NodeRecord, event: EventOf<'CONFIRMATION_MISSED'>, at: number): Change {
  if (record.confirmed?.runId === event.runId) return undefined;
  const runs = withRuns(record, event, at);
  if (record.run?.runId !== event.runId || record.state !== 'AWAITING_CONFIRMATION') return runs;
  return { ...runs, ...failed('CONFIRMATION_MISSED', 'the node did not confirm its configuration in time') };
}

export function rolledBack(record: NodeRecord, event: EventOf<'ACTIVATION_FAILED'>, at: number): Change {
  const { runId, backoffMs, failuresInRow } = event;
  const change = {
    ...withRuns(record, event, at),
    rollbacks: { count: failuresInRow, runId },
    failures: Math.max(record.failures, failuresInRow),
    // The return to provisioning mode is explained, so it does not count towards a loop.
    provisioned: undefined,
  };
  if (backoffMs === undefined) return change;
  const message = storableText(keepEnds(event.message, maxMessageLength), maxMessageLength);
  return {
    ...change,
    ...failed(activationReason(event.cause), message, event.cause),
    expectConfigured: false,
    nextRetryAt: at + Math.floor(backoffMs),
    released: undefined,
  };
}

/** Applies an event to its run, if the record has that run. */
function withRuns(
  record: NodeRecord,
  event: Parameters<typeof applyToRun>[1] & { readonly runId: RunId },
  at: number,
): Change {
  if (findRun(record, event.runId) === undefined) return undefined;
  const [run, previousRun, unconfirmedRun] = [record.run, record.previousRun, record.unconfirmedRun].map(
    (each) => each && applyToRun(each, event, at),
  );
  return { run, previousRun, unconfirmedRun };
}
