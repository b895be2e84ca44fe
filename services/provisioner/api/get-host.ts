// GetHost: one host, its runs, and what it waits for.

import { status } from '@grpc/grpc-js';
import { z } from 'zod';
import type {
  GetHostRequest,
  GetHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { toTimestamp } from '../../../shared/grpc/time.js';
import type { Overview } from '../status/overview.js';
import type { ProvisionerStatus } from '../status/status.js';
import { checked } from './arguments.js';
import { toHost, toRun, toWait } from './convert-host.js';
import { identityArgument } from './identity-argument.js';
import type { HistoryLoader } from './load-history.js';

const requestSchema = z.object({ identity: identityArgument });

/** @throws RpcError INVALID_ARGUMENT, NOT_FOUND */
export function getHost(
  overview: Pick<Overview, 'hosts' | 'about' | 'status'>,
  loadHistory: HistoryLoader,
  request: GetHostRequest,
): GetHostResponse {
  const { identity } = checked(requestSchema, request);
  const account = overview.hosts.of(identity, loadHistory);
  if (account === undefined) throw unknown(identity, overview.status());
  const { host, waits, runs } = account;
  return {
    host: toHost(host),
    waits: waits.map(toWait),
    runs: runs.map(toRun),
    provisionerStartedAt: toTimestamp(overview.about.startedAt),
  };
}

/** A node may be there and not be known: whatever keeps nodes out is said. */
function unknown(identity: string, { pause, readiness, dropped }: ProvisionerStatus): RpcError {
  const reasons = [
    'it was not sighted since the provisioner started, and the event log has nothing of it; ask discovery whether it is there (slipway nodes)',
    ...(pause === undefined ? [] : ['the provisioner is paused and admits no host']),
    ...(readiness.ready ? [] : [`the provisioner is not ready: ${readiness.why}`]),
    ...(dropped === 0 ? [] : [`${dropped} sightings did not fit into the queue, of which it may be one`]),
  ];
  const message = `nothing is known of ${identity}: ${reasons.join('; ')}`;
  return new RpcError(status.NOT_FOUND, message, { reason: 'HOST_NOT_FOUND' });
}
