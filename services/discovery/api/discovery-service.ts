// Implements slipway.discovery.v1.NodeDiscoveryService, the API for provisioners and operators.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.ts';
import { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import {
  type AcknowledgeCheckInsRequest,
  type DiscoverResponse,
  type ListNodesRequest,
  type ListNodesResponse,
  NodeDiscoveryServiceService,
  type WatchNodesRequest,
  Node as WireNode,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import {
  countFitting,
  decodePageToken,
  encodePageToken,
  pageSizeOf,
  pageSizeProblem,
} from '../../../shared/grpc/pages.ts';
import type { Authenticator } from '../../../shared/grpc/server/access.ts';
import { serverStream, unary } from '../../../shared/grpc/server/handler.ts';
import { type AcknowledgedCheckIn, maxAcknowledgedCheckIns } from '../../../shared/model/check-in.ts';
import { parseBootId, parseIdentity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Cycles } from '../probes/cycles.ts';
import { type Lease, nodeOf } from '../registry/lease.ts';
import type { Registry } from '../registry/registry.ts';
import type { EventLog } from '../watch/event-log.ts';
import { matches, type NodeFilter } from '../watch/filter.ts';
import { OvertakenError, type SnapshotSource, watch } from '../watch/watch.ts';
import { filterArgument, positionArgument } from './arguments.ts';
import { encodeSynced, wireNode } from './convert.ts';
import { EncodedEvents } from './encoded-events.ts';
import { pageOf } from './page.ts';

export interface DiscoveryServiceOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly registry: Registry;
  /** The nodes that watchers may see. Default: all nodes in the registry. */
  readonly snapshotSource?: SnapshotSource;
  /** True if a call-home node holds no stream. */
  readonly isWaiting?: (lease: Lease) => boolean;
  readonly events: EventLog;
  readonly cycles: Cycles;
  readonly intervalMs: number;
  /** Undefined without TLS, in which case every caller has every role. */
  readonly authenticator?: Authenticator | undefined;
}

/** The service definition, with WatchNodes taking serialised messages so that watchers can share one encoding. */
export const discoveryServiceDefinition = {
  ...NodeDiscoveryServiceService,
  watchNodes: { ...NodeDiscoveryServiceService.watchNodes, responseSerialize: (bytes: Buffer) => bytes },
} as const;

/** Creates the handlers for {@link discoveryServiceDefinition}. */
export function discoveryService(options: DiscoveryServiceOptions) {
  const { log, events, cycles, authenticator } = options;
  const stream = { epoch: events.epoch, startedAt: options.clock.now() };
  const forProvisioners = new EncodedEvents({ ...stream, audience: 'PROVISIONER' });
  const forOthers = new EncodedEvents({ ...stream, audience: 'OTHER' });
  const slicer = new TimeSlicer(options.clock);
  return {
    watchNodes: serverStream<WatchNodesRequest, Buffer>(log, async (request, { auth, signal }, write) => {
      const isProvisioner = authenticator?.rolesOf(auth).has('provisioner') ?? true;
      const encoded = isProvisioner ? forProvisioners : forOthers;
      try {
        await watchNodes(options, encoded, request, signal, write);
      } catch (error) {
        throw error instanceof OvertakenError ? overtaken(error) : error;
      }
    }),
    listNodes: unary(log, (request: ListNodesRequest, { signal }) =>
      slicer.run(() => {
        signal.throwIfAborted();
        return listNodes(options, request);
      }),
    ),
    discover: unary(log, (): Promise<DiscoverResponse> => cycles.discover()),
    acknowledgeCheckIns: unary(log, (request: AcknowledgeCheckInsRequest) => {
      for (const checkIn of checkInsOf(request)) options.registry.acknowledge(checkIn);
      return {};
    }),
  };
}

function checkInsOf({ checkIns }: AcknowledgeCheckInsRequest): AcknowledgedCheckIn[] {
  if (checkIns.length > maxAcknowledgedCheckIns)
    throw invalidField('check_ins', `has more than ${maxAcknowledgedCheckIns} items`);
  return checkIns.map((each) => {
    const identity = parseIdentity(each.identity);
    if (identity === undefined) throw invalidField('check_ins.identity', 'is not a valid identity');
    const bootId = parseBootId(each.bootId);
    if (bootId === undefined) throw invalidField('check_ins.boot_id', 'is not a UUID');
    return { identity, bootId, sequence: each.sequence };
  });
}

function watchNodes(
  { clock, registry, snapshotSource = registry, events, intervalMs }: DiscoveryServiceOptions,
  encoded: EncodedEvents,
  request: WatchNodesRequest,
  signal: AbortSignal,
  write: (message: Buffer) => Promise<void>,
): Promise<never> {
  const { epoch } = events;
  return watch({
    clock,
    log: events,
    snapshotSource,
    filter: filterArgument(request.filter),
    resume: positionArgument(request.resume),
    signal,
    send: (item) => {
      switch (item.kind) {
        case 'EVENT':
          return write(encoded.get(item.revision, item.event));
        case 'SNAPSHOT':
          return write(encoded.encode(item.revision, item.event));
        case 'SYNCED':
          return write(encodeSynced({ epoch, revision: item.revision }, intervalMs));
      }
    },
  });
}

function listNodes(
  { registry, isWaiting }: DiscoveryServiceOptions,
  request: ListNodesRequest,
): ListNodesResponse {
  const filter = filterArgument(request.filter);
  const page = pageOf(matching(registry.live(), filter), afterOf(request), sizeOf(request));
  const found = page.items.map((lease) => ({
    ...wireNode(nodeOf(lease)),
    ...(isWaiting?.(lease) && { waitingForStream: true }),
  }));
  const nodes = found.slice(
    0,
    countFitting(found, (node) => WireNode.encode(node).finish().length),
  );
  const isLast = !page.more && nodes.length === found.length;
  return { nodes, nextPageToken: isLast ? '' : encodePageToken(nodes.at(-1)?.identity ?? '') };
}

function* matching(leases: Iterable<Lease>, filter: NodeFilter): Generator<Lease> {
  for (const lease of leases) if (matches(filter, lease)) yield lease;
}

function sizeOf({ pageSize }: ListNodesRequest): number {
  const size = pageSizeOf(pageSize);
  if (size === undefined) throw invalidField('page_size', pageSizeProblem);
  return size;
}

function afterOf({ pageToken }: ListNodesRequest): string {
  const after = decodePageToken(pageToken);
  if (after === undefined) throw invalidField('page_token', 'is not a token that ListNodes returned');
  return after;
}

function overtaken(cause: OvertakenError): RpcError {
  const message = 'the watch fell behind and its next events were overwritten; start a new watch';
  return new RpcError(status.OUT_OF_RANGE, message, { reason: 'WATCH_OVERTAKEN', cause });
}
