// ListNodeRecords and GetFleetTotals handlers.

import { status } from '@grpc/grpc-js';
import { z } from 'zod';
import { type Clock, systemClock } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import {
  type GetFleetTotalsRequest,
  type GetFleetTotalsResponse,
  type ListNodeRecordsRequest,
  type ListNodeRecordsResponse,
  NodeState,
  type UpdateStatus,
  NodeRecord as WireRecord,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { countFitting } from '../../../shared/grpc/pages.js';
import { optionalTimestamp, toTimestamp } from '../../../shared/grpc/time.js';
import { runningClone } from '../model/node-condition.js';
import {
  lastFinishedRun,
  type NodeRecord,
  nodeStates,
  type RecordedUpdate,
  type RecordReason,
} from '../model/node-record.js';
import { adviceFor } from '../monitoring/status/waits/format.js';
import type { NodeRecordStore } from '../store/node-record-store.js';
import { pageSizeArgument, parseRequest } from './arguments.js';
import { toInstallationStatus, toWireClone } from './convert-installation.js';
import { nodeFilterArgument } from './node-filter-argument.js';
import { isDefaultOrder, pageTokenAfter, parseOrder, parsePageToken } from './node-order-argument.js';

export type RecordReader = Pick<NodeRecordStore, 'list' | 'listSorted' | 'count'>;

const totalsSchema = z.object({ filter: nodeFilterArgument });

const listSchema = totalsSchema.extend({ pageSize: pageSizeArgument });

const recordAdvice: ReadonlyMap<string, string> = new Map<RecordReason, string>([
  [
    'CONFIRMATION_MISSED',
    "Check the node's log. If the node is up, check that its agent can reach discovery",
  ],
  [
    'ACTIVATION_FAILED',
    "Fix the helper's reply or the node's hooks, then run slipway provision to retry at once",
  ],
  [
    'ROLLBACK_FAILED',
    "Check the node's workload now, because it may be down. Then fix the cause and run slipway provision",
  ],
  ['NODE_GONE', 'Check that the node is running and that its agent can reach discovery'],
]);

/** @throws RpcError INVALID_ARGUMENT, UNAVAILABLE */
export async function listNodeRecords(
  reader: RecordReader,
  request: ListNodeRecordsRequest,
  clock: Clock = systemClock,
): Promise<ListNodeRecordsResponse> {
  const { filter, pageSize } = parseRequest(listSchema, request);
  const order = parseOrder(request);
  const after = parsePageToken(request.pageToken, order);
  const sorted = !isDefaultOrder(order);
  const listing = sorted
    ? reader.listSorted(filter, order, after, pageSize + 1)
    : reader.list(filter, after?.identity ?? '', pageSize + 1);
  const found = await listing.catch(throwUnavailable);
  const page = found.slice(0, pageSize).map((record) => toWireRecord(record, clock.now()));
  const records = page.slice(
    0,
    countFitting(page, (record) => WireRecord.encode(record).finish().length),
  );
  const last = records.length < found.length ? found[records.length - 1] : undefined;
  return {
    records,
    nextPageToken: last === undefined ? '' : pageTokenAfter(last, order),
    ...(filter.expiresBy !== undefined && { expiryFiltered: true }),
    ...(sorted && { sorted }),
  };
}

/** @throws RpcError INVALID_ARGUMENT, UNAVAILABLE */
export async function getFleetTotals(
  reader: RecordReader,
  request: GetFleetTotalsRequest,
): Promise<GetFleetTotalsResponse> {
  const { filter } = parseRequest(totalsSchema, request);
  const counts = await reader.count(filter).catch(throwUnavailable);
  const sum = (isIncluded: (entry: (typeof counts)[number]) => boolean) =>
    counts.filter(isIncluded).reduce((total, { count }) => total + count, 0);
  const reasons = [...new Set(counts.map(({ reason }) => reason))]
    .filter((reason) => reason !== '')
    .sort()
    .map((reason) => ({
      reason,
      count: sum((entry) => entry.reason === reason),
      advice: recordAdvice.get(reason) ?? adviceFor(reason) ?? '',
    }));
  return {
    total: sum(() => true),
    states: nodeStates.map((state) => ({
      state: NodeState[state],
      count: sum((entry) => entry.state === state),
    })),
    reasons: reasons.sort((a, b) => b.count - a.count),
    ...(filter.expiresBy !== undefined && { expiryFiltered: true }),
  };
}

function throwUnavailable(cause: unknown): never {
  const why = messageOf(cause);
  throw new RpcError(status.UNAVAILABLE, `cannot read the node records: ${why}`, {
    reason: 'STORE_UNAVAILABLE',
    cause,
  });
}

export function toWireRecord(record: NodeRecord, now: number): WireRecord {
  const { identity, state, run, reason, address, bootId, version, labels } = record;
  const lastRun = lastFinishedRun(record);
  const wasInterrupted =
    state === 'WAITING' && run !== undefined && (run.outcome ?? run.confirmation) === undefined;
  return {
    identity,
    state: NodeState[state],
    stateSince: optionalTimestamp(record.stateSince),
    lastOutcome: Outcome[lastRun?.outcome ?? 'UNSPECIFIED'],
    reason,
    message: wasInterrupted ? 'the provisioner stopped during the last run' : record.message,
    runId: run?.runId ?? '',
    firstSeenAt: optionalTimestamp(record.firstSeenAt),
    updatedAt: optionalTimestamp(record.updatedAt),
    lastRunAt: optionalTimestamp(lastRun?.endedAt),
    confirmedAt: optionalTimestamp(record.confirmed?.at),
    confirmedRunId: record.confirmed?.runId ?? '',
    consecutiveFailures: record.failures,
    nextRetryAt: optionalTimestamp(record.nextRetryAt),
    address,
    bootId,
    version,
    labels,
    credentialExpiresAt: optionalTimestamp(record.credentialExpiresAt),
    unexpectedReturnAt: optionalTimestamp(record.unexpectedReturnAt),
    profile: record.profile,
    revision: record.revision,
    lastSeenAt: optionalTimestamp(record.checkIn?.at),
    trustedCas: [...(record.checkIn?.trustedCas ?? [])],
    caStatement: record.checkIn?.caStatement,
    update: record.update && toWireUpdate(record.update),
    renewal: record.renewal && toWireUpdate(record.renewal),
    installation: toInstallationStatus(record, now),
    rollbackFailedAt: optionalTimestamp(record.rollbackFailedAt),
    clone: toWireClone(runningClone(record, now)),
  };
}

function toWireUpdate({ runId, state, since, reason, message, by }: RecordedUpdate): UpdateStatus {
  return { runId, state: UpdateState[state], since: toTimestamp(since), reason, message, by };
}
