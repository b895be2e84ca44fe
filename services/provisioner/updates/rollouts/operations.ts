// Defines each rolling operation: the nodes that it skips, and when a node is finished.

import { lastFinishedRun, type NodeRecord, type NodeState } from '../../model/node-record.ts';
import { awaitsServiceProblems, serviceProblemsOf } from '../../model/service-problems.ts';
import type { Claim, NodeResult, Rollout } from './rollout.ts';

type Baseline = Claim['before'];

interface Operation {
  /** True if the operation needs runs, and therefore a provisioner that is ready and not paused. */
  readonly needsRuns: boolean;
  /** Nodes in this state are skipped without a request. */
  readonly skippedState?: NodeState;
  /** Refusals that mean that the operation does not apply to the node. */
  readonly skippedReasons: readonly string[];
  /** Returns a receipt if the record shows that the work has begun, although no request is known to be accepted. */
  readonly receiptIn?: (claim: Claim, record: NodeRecord) => string | undefined;
  /** Returns undefined if the node is not finished. */
  resultOf(claim: Claim, record: NodeRecord): NodeResult | undefined;
}

const succeeded: NodeResult = { result: 'SUCCEEDED', reason: '', message: '' };

export const frozenResult: NodeResult = skipped(
  'FROZEN',
  'its profile defers the node, which keeps its files',
);

export const operations: Readonly<Record<Rollout['operation'], Operation>> = {
  PROVISION: {
    needsRuns: true,
    skippedState: 'CONFIRMED',
    skippedReasons: ['NOT_PROVISIONING'],
    // The provisioner's own retry may have come first, and a node that is restarting does not answer.
    receiptIn: ({ before }, record) =>
      isNewlyConfirmed(before, record) || record.state === 'AWAITING_CONFIRMATION' ? '' : undefined,
    resultOf: provisioningResult,
  },
  REPROVISION: {
    needsRuns: true,
    skippedState: 'SHUT_DOWN',
    skippedReasons: ['PROVISIONING'],
    resultOf: provisioningResult,
  },
  RESTART: {
    needsRuns: false,
    skippedState: 'SHUT_DOWN',
    skippedReasons: ['PROVISIONING', 'PROVISIONING_ENABLED'],
    resultOf({ before, receipt }, record) {
      if (record.bootId === receipt || record.bootId === before.bootId) return undefined;
      const isUnconfigured = record.state !== 'CONFIRMED' || isNewlyConfirmed(before, record);
      if (before.state !== 'CONFIRMED' || !isUnconfigured) return succeeded;
      return failed('RESTARTED_UNCONFIGURED', 'the node came back in provisioning mode');
    },
  },
  SHUTDOWN: {
    needsRuns: false,
    skippedState: 'SHUT_DOWN',
    skippedReasons: [],
    // If the provisioner crashes before it stores the receipt, the node can count as unfinished although it has shut down.
    resultOf: ({ receipt }, { state }) =>
      receipt !== undefined || state === 'SHUT_DOWN' ? succeeded : undefined,
  },
  UPDATE: {
    needsRuns: true,
    skippedReasons: ['PROVISIONING', 'NOT_ENROLLED', 'NODE_RETIRED'],
    receiptIn: ownUpdate,
    resultOf(claim, record) {
      const { update, installation } = record;
      if (update === undefined || update.runId !== (claim.receipt || ownUpdate(claim, record)))
        return undefined;
      if (update.state === 'UNCHANGED' && installation?.modifiedCount)
        return skipped('UNCHANGED', 'the only differences are local edits; pass --force to overwrite them');
      if (update.state === 'UNCHANGED')
        return skipped('UNCHANGED', 'the node already has this configuration');
      if (update.state === 'FAILED')
        return { ...failed(update.reason, update.message), cause: update.failureCause };
      return update.state === 'CONFIRMED' ? confirmedResult(record, update.runId) : undefined;
    },
  },
};

/** Returns true if the node checks in, so that its silence means that it is switched off or cut off. */
export function canBeAbsent(operation: Rollout['operation'], { state, checkIn }: NodeRecord): boolean {
  return operation !== 'PROVISION' && state === 'CONFIRMED' && checkIn !== undefined;
}

/** Returns when the node last reported the download that its work waits for, if there is one. */
export function downloadReportedAt(record: NodeRecord): number | undefined {
  if (record.update?.state === 'PENDING') return record.update.download?.at;
  const run = lastFinishedRun(record);
  return run?.cause === 'AGENT_DOWNLOADING' ? run.endedAt : undefined;
}

/** Returns the run of the update that the claim's request has started. */
function ownUpdate({ before, rollout }: Claim, { update }: NodeRecord): string | undefined {
  if (update === undefined || update.runId === before.updateRunId) return undefined;
  // A record that 0.3.0 stored has neither property.
  return update.rollout === rollout || update.requestedAt === undefined ? update.runId : undefined;
}

export function baselineOf(record: NodeRecord): Baseline {
  const { state, stateSince, bootId, confirmed, update } = record;
  const lastRunAt = lastFinishedRun(record)?.endedAt;
  return {
    state,
    stateSince,
    bootId,
    confirmedRunId: confirmed?.runId,
    lastRunAt,
    updateRunId: update?.runId,
  };
}

function isNewlyConfirmed(before: Baseline, { state, confirmed }: NodeRecord): boolean {
  return state === 'CONFIRMED' && confirmed?.runId !== before.confirmedRunId;
}

/** A node succeeds with a new confirmation. It fails with its first run that leaves it unconfigured. */
function provisioningResult({ before }: Claim, record: NodeRecord): NodeResult | undefined {
  if (isNewlyConfirmed(before, record)) return confirmedResult(record, record.confirmed?.runId ?? '');
  const { outcome, endedAt, cause } = lastFinishedRun(record) ?? {};
  if (cause === 'AGENT_DOWNLOADING' && record.state !== 'FAILED') return undefined;
  const hasRun = endedAt !== before.lastRunAt;
  if (hasRun && (outcome === 'DEFERRED' || outcome === 'SHUT_DOWN')) return failed(outcome, record.message);
  // A failed node can be queued again between two polls, so its state alone does not show the failure.
  const hasFailed =
    (record.stateSince !== before.stateSince && record.state === 'FAILED') ||
    (hasRun && record.reason !== '' && outcome !== 'CANCELLED' && outcome !== 'SUPERSEDED');
  return hasFailed ? failed(record.reason, record.message) : undefined;
}

/** A run fails if it leaves a service with a problem. `withServiceFinding` handles the problems of earlier runs. */
function confirmedResult(record: NodeRecord, runId: string): NodeResult | undefined {
  if (awaitsServiceProblems(record, runId)) return undefined;
  const caused = serviceProblemsOf(record).filter((each) => each.runId === runId);
  if (caused.length === 0) return succeeded;
  const isUnstopped = caused.some(({ problem }) => problem === 'NOT_STOPPED');
  const messages = caused.map(({ message }) => message).join('; ');
  return failed(
    isUnstopped ? 'SERVICE_NOT_STOPPED' : 'SERVICE_UNVERIFIED',
    `the node has the new files, but ${messages}`,
  );
}

export function failed(reason: string, message: string): NodeResult {
  return { result: 'FAILED', reason, message };
}

export function skipped(reason: string, message: string): NodeResult {
  return { result: 'SKIPPED', reason, message };
}
