// Converts a node's record to its history. The record has the latest run even if its events are not committed yet,
// were lost or have expired.

import type { NodeRecord, RecordedRun } from '../model/node-record.js';
import type { HostHistory, ReleasedHost, RunRecord } from './host-history.js';

/** How long an identity conflict is shown after it was last reported. */
const conflictTtlMs = 2 * 3_600_000;

/**
 * @param isTracked whether the fleet has a host for the node
 * @param now Unix milliseconds
 * @param processStart when this process started; runs that began before are marked `earlier`
 */
export function historyOf(
  record: NodeRecord,
  isTracked: boolean,
  now: number,
  processStart: number,
): HostHistory {
  const { identity, run, previousRun, loop, conflict } = record;
  return {
    identity,
    runs: [run, previousRun].flatMap((each) => (each === undefined ? [] : toRunRecord(each, processStart))),
    released: isTracked ? undefined : releasedHostOf(record),
    loop,
    conflict: conflict !== undefined && now - conflict.at < conflictTtlMs ? conflict : undefined,
  };
}

export function toRunRecord(run: RecordedRun, processStart: number): RunRecord {
  const { runId, bootId, startedAt, durationMs, outcome, lastStep, confirmation, confirmationAt } = run;
  const { reason = '', message = '', unsettled = false, activationMessage } = run;
  return {
    runId,
    fence: BigInt(run.fence),
    bootId,
    startedAt,
    durationMs,
    outcome,
    reason,
    message,
    lastStep,
    unsettled,
    confirmation,
    confirmationAt,
    ...(activationMessage !== undefined && { activationMessage }),
    ...(startedAt < processStart && { earlier: true }),
  };
}

function releasedHostOf(record: NodeRecord): ReleasedHost {
  const {
    released,
    address,
    bootId,
    version,
    certificateSha256,
    discovery = '',
    admittedAt,
    lastSightedAt,
  } = record;
  return {
    cause: released?.cause,
    at: released?.at,
    address,
    bootId: bootId === '' ? undefined : bootId,
    version,
    certificateSha256,
    discovery,
    admittedAt,
    lastSightedAt,
  };
}
