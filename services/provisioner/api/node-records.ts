// ListNodeRecords, GetFleetTotals and GetFleetHealth handlers.

import * as z from 'zod';
import type { Clock } from '../../../shared/async/clock.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  type GetFleetHealthRequest,
  type GetFleetHealthResponse,
  type GetFleetTotalsRequest,
  type GetFleetTotalsResponse,
  type ListNodeRecordsRequest,
  type ListNodeRecordsResponse,
  NodeState,
  type UpdateStatus,
  NodeRecord as WireRecord,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { invalidField } from '../../../shared/grpc/errors.ts';
import { countFitting } from '../../../shared/grpc/pages.ts';
import { optionalTimestamp, toTimestamp } from '../../../shared/grpc/time.ts';
import { renderAdvice } from '../../../shared/model/advice.ts';
import { findCause } from '../../../shared/model/causes.ts';
import type { Diagnosis } from '../model/finding.ts';
import { runningClone } from '../model/node-condition.ts';
import {
  lastFinishedRun,
  latestAddressOf,
  type NodeRecord,
  nodeStates,
  type RecordedUpdate,
} from '../model/node-record.ts';
import { ownerFiltersOf } from '../model/node-selection.ts';
import { partitionOf } from '../model/partition.ts';
import { circumstancesOf } from '../monitoring/diagnosis/circumstances.ts';
import type { SiteWatch } from '../monitoring/diagnosis/site-watch.ts';
import type { Completeness, NodeSelector } from '../monitoring/selection/selector.ts';
import { pageSizeArgument, parseRequest } from './arguments.ts';
import { toFleetHealth, toWireFinding } from './convert-findings.ts';
import { toInstallationStatus, toWireClone } from './convert-installation.ts';
import { toWireCertificate } from './convert-summary.ts';
import { nodeFilterArgument, selectionFailure } from './node-filter-argument.ts';
import { isDefaultOrder, pageTokenAfter, parseOrder, parsePageToken } from './node-order-argument.ts';

export interface RecordSources {
  readonly nodes: Pick<
    NodeSelector,
    'list' | 'listSorted' | 'count' | 'summarise' | 'beginSnapshot' | 'staleElsewhere'
  >;
  readonly site: Pick<SiteWatch, 'traits' | 'current'>;
  readonly clock: Clock;
}

const totalsSchema = z.object({ filter: nodeFilterArgument });

const listSchema = totalsSchema.extend({ pageSize: pageSizeArgument });

/** @throws RpcError */
export async function listNodeRecords(
  { nodes, site, clock }: RecordSources,
  request: ListNodeRecordsRequest,
): Promise<ListNodeRecordsResponse> {
  const { filter, pageSize } = parseRequest(listSchema, request);
  const order = parseOrder(request);
  const after = parsePageToken(request.pageToken, order);
  const sorted = !isDefaultOrder(order);
  if (request.snapshot && sorted) throw invalidField('snapshot', 'needs the default order');
  const beginsSnapshot = request.snapshot === true && after === undefined;
  const position = beginsSnapshot ? await nodes.beginSnapshot().catch(throwFailure) : undefined;
  const completeness: Completeness = {};
  const listing = sorted
    ? nodes.listSorted(filter, order, after, pageSize + 1, completeness)
    : nodes.list(filter, after?.identity ?? '', pageSize + 1, completeness);
  const found = await listing.catch(throwFailure);
  const { unassessed, staleness } = completeness;
  const diagnose = await site.current({
    staleElsewhere: await nodes.staleElsewhere(found),
    whyStale: ({ identity }) =>
      staleness?.currentPartitions.has(partitionOf(identity)) ? undefined : staleness?.why,
  });
  const page = found.slice(0, pageSize).map((record) => toWireRecord(record, diagnose(record), clock.now()));
  const records = page.slice(
    0,
    countFitting(page, (record) => WireRecord.encode(record).finish().length),
  );
  const last = records.length < found.length ? found[records.length - 1] : undefined;
  return {
    unassessed,
    whyStale: staleness?.why,
    records,
    nextPageToken: last === undefined ? '' : pageTokenAfter(last, order),
    ...(filter.expiresBy !== undefined && { expiryFiltered: true }),
    ...(sorted && { sorted }),
    ...(position && { position: { logId: position.logId, sequence: BigInt(position.sequence) } }),
    appliedFilters: ownerFiltersOf(filter),
  };
}

/** @throws RpcError */
export async function getFleetTotals(
  { nodes, site }: Pick<RecordSources, 'nodes' | 'site'>,
  request: GetFleetTotalsRequest,
): Promise<GetFleetTotalsResponse> {
  const { filter } = parseRequest(totalsSchema, request);
  const completeness: Completeness = {};
  const counts = await nodes.count(filter, completeness).catch(throwFailure);
  const sum = (isIncluded: (entry: (typeof counts)[number]) => boolean) =>
    counts.filter(isIncluded).reduce((total, { count }) => total + count, 0);
  const reasons = [...new Set(counts.map(({ reason }) => reason))]
    .filter((reason) => reason !== '')
    .sort()
    .map((reason) => ({
      reason,
      count: sum((entry) => entry.reason === reason),
      advice: renderAdvice(findCause(reason)?.remedy ?? [], circumstancesOf(site.traits)),
    }));
  return {
    unassessed: completeness.unassessed,
    whyStale: completeness.staleness?.why,
    total: sum(() => true),
    states: nodeStates.map((state) => ({
      state: NodeState[state],
      count: sum((entry) => entry.state === state),
    })),
    reasons: reasons.sort((a, b) => b.count - a.count),
    ...(filter.expiresBy !== undefined && { expiryFiltered: true }),
    appliedFilters: ownerFiltersOf(filter),
  };
}

/** @throws RpcError */
export async function getFleetHealth(
  { nodes }: Pick<RecordSources, 'nodes'>,
  request: GetFleetHealthRequest,
): Promise<GetFleetHealthResponse> {
  const { filter } = parseRequest(totalsSchema, request);
  const summary = await nodes.summarise(filter).catch(throwFailure);
  return {
    ...toFleetHealth(summary),
    unavailable: summary.unavailable,
    unassessed: summary.unassessed,
    appliedFilters: ownerFiltersOf(filter),
  };
}

function throwFailure(cause: unknown): never {
  throw selectionFailure('read the node records', cause);
}

export function toWireRecord(record: NodeRecord, diagnosis: Diagnosis, now: number): WireRecord {
  const { identity, state, run, reason, bootId, version, labels } = record;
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
    address: latestAddressOf(record),
    bootId,
    version,
    labels,
    credentialExpiresAt: optionalTimestamp(record.credentialExpiresAt),
    unexpectedReturnAt: optionalTimestamp(record.unexpectedReturnAt),
    profile: record.profile,
    revision: record.revision,
    certificates: (record.certificates ?? []).map(toWireCertificate),
    lastSeenAt: optionalTimestamp(record.checkIn?.at),
    trustedCas: [...(record.checkIn?.trustedCas ?? [])],
    caStatement: record.checkIn?.caStatement,
    update: record.update && toWireUpdate(record.update),
    renewal: record.renewal && toWireUpdate(record.renewal),
    installation: toInstallationStatus(record, diagnosis, now),
    rollbackFailedAt: optionalTimestamp(record.rollbackFailedAt),
    clone: toWireClone(runningClone(record, now)),
    health: NodeHealth[diagnosis.health],
    findings: diagnosis.findings.map(toWireFinding),
  };
}

function toWireUpdate({ runId, state, since, reason, message, by }: RecordedUpdate): UpdateStatus {
  return { runId, state: UpdateState[state], since: toTimestamp(since), reason, message, by };
}
