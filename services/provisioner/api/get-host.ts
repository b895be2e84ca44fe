// GetHost handler: returns one host with its runs and waits.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import type { Binding as WireBinding } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import type {
  GetHostRequest,
  GetHostResponse,
  NodeProblem,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { toTimestamp } from '../../../shared/grpc/time.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { retiredMessage } from '../model/binding.ts';
import { wentToHelper } from '../monitoring/diagnosis/circumstances.ts';
import type { NodeDiagnosis } from '../monitoring/diagnosis/diagnose.ts';
import { problemOf } from '../monitoring/diagnosis/problems.ts';
import type { SiteWatch } from '../monitoring/diagnosis/site-watch.ts';
import type { Overview } from '../monitoring/status/overview.ts';
import type { ProvisionerStatus } from '../monitoring/status/status.ts';
import type { HistoryLoader } from '../state/records/history.ts';
import { identityArgument, parseRequest } from './arguments.ts';
import { toHost, toRun, toWait } from './convert-host.ts';
import { toWireRecord } from './node-records.ts';

const requestSchema = z.object({ identity: identityArgument });

/** @throws RpcError INVALID_ARGUMENT, NOT_FOUND */
export async function getHost(
  overview: Pick<Overview, 'hosts' | 'about' | 'status'>,
  loadHistory: HistoryLoader,
  site: Pick<SiteWatch, 'current'>,
  request: GetHostRequest,
  bindingOf?: (identity: Identity) => WireBinding | undefined,
  clock: Clock = systemClock,
): Promise<GetHostResponse> {
  const { identity } = parseRequest(requestSchema, request);
  const [history, diagnose] = await Promise.all([loadHistory(identity), site.current()]);
  const account = overview.hosts.of(identity, history);
  const binding = bindingOf?.(identity);
  if (account === undefined) throw notFoundError(identity, overview.status(), binding);
  const { host, waits, runs, record } = account;
  const diagnosis = record && diagnose(record);
  const isUnmatched = record && wentToHelper(record) && overview.status().profiles !== undefined;
  return {
    host: toHost(host),
    waits: waits.map(toWait),
    runs: runs.map(toRun),
    record: record && diagnosis && toWireRecord(record, diagnosis, clock.now()),
    ...(binding && { binding }),
    problems: diagnosis && record?.state === 'CONFIRMED' ? toProblems(diagnosis) : [],
    ...(isUnmatched && { matchesNoProfile: true }),
    provisionerStartedAt: toTimestamp(overview.about.startedAt),
  };
}

function toProblems({ findings }: NodeDiagnosis): NodeProblem[] {
  return findings.flatMap((finding) => {
    const reason = problemOf(finding);
    const { cause, details, advice } = finding;
    return reason === undefined ? [] : { reason, summary: cause, message: details, advice };
  });
}

/** Builds the NOT_FOUND error. The node may exist, so the message lists anything that blocks admission. */
function notFoundError(
  identity: string,
  { pause, readiness, dropped }: ProvisionerStatus,
  binding: WireBinding | undefined,
): RpcError {
  const reasons = [
    ...(binding === undefined ? [] : [describeBinding(binding)]),
    'it has no record, so it was never sighted or has been forgotten; run "slipway nodes" to check whether discovery lists it, and "slipway events --earliest --host ID" for its history',
    ...(pause === undefined ? [] : ['the provisioner is paused and admits no hosts']),
    ...(readiness.ready ? [] : [`the provisioner is not ready: ${readiness.why}`]),
    ...(dropped === 0
      ? []
      : [`${dropped} sightings were dropped because the queue was full, possibly including this host`]),
  ];
  const message = `host ${identity} was not found: ${reasons.join('; ')}`;
  return new RpcError(status.NOT_FOUND, message, { reason: 'HOST_NOT_FOUND' });
}

function describeBinding({ identity, nodeKey, retiredAt, retiredBy }: WireBinding): string {
  return retiredAt === undefined
    ? `its name is bound to the node key ${nodeKey}`
    : retiredMessage(identity, { at: retiredAt.getTime(), by: retiredBy });
}
