// Converts between domain types and the generated types of NodeDiscoveryService.

import {
  NodeEventType,
  NodeSource,
  WatchNodesResponse,
  type NodeEvent as WireEvent,
  type NodeFilter as WireFilter,
  type Node as WireNode,
  type Position as WirePosition,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { toWireCheckIn, toWireServiceProblems } from '../../../shared/grpc/installation.ts';
import { optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import { summaryOf } from '../../../shared/masking/failure-message.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { Node } from '../model/node.ts';
import type { NodeEvent } from '../model/node-event.ts';
import type { Position } from '../watch/event-log.ts';
import { everyNode, type NodeFilter, newFilter } from '../watch/filter.ts';

const emptyBuffer = Buffer.alloc(0);

/** Hooks' output can contain secrets, which discovery cannot mask. Only a provisioner, which can, receives it. */
export type Audience = 'PROVISIONER' | 'OTHER';

/** The properties that all events of one stream share. */
export interface EventStream {
  readonly epoch: string;
  /** The start of the epoch, in Unix milliseconds. */
  readonly startedAt?: number;
  readonly audience: Audience;
}

/** Converts a node to its protobuf form. */
export function wireNode(node: Node, audience: Audience = 'OTHER'): WireNode {
  const { checkIn, activationFailure: failure } = node;
  return {
    identity: node.identity,
    address: node.address,
    latestAddress: node.latestAddress,
    bootId: node.bootId,
    version: node.version,
    component: node.component,
    certificateSha256: bytes(node.certificateSha256),
    labels: node.labels,
    firstSeen: toTimestamp(node.firstSeen),
    lastSeen: toTimestamp(node.lastSeen),
    source: NodeSource[node.source],
    activationFailure:
      failure && audience === 'OTHER' ? { ...failure, message: summaryOf(failure.message) } : failure,
    nodeKey: node.nodeKey,
    enrolled: node.enrolled || undefined,
    checkIn: checkIn && toWireCheckIn(checkIn),
    checkInInterval: node.checkInIntervalMs === undefined ? undefined : toDuration(node.checkInIntervalMs),
    unacknowledgedSequence: node.unacknowledgedSequence,
    ephemeralToken: node.hasEphemeralToken || undefined,
    ...(isCallHome(node.address) && { callHome: true }),
  };
}

function wireEvent(
  { epoch, startedAt, audience }: EventStream,
  revision: number,
  event: NodeEvent,
): WireEvent {
  const provisioned = event.type === 'PROVISIONED' || event.type === 'CHECKED_IN' ? event : undefined;
  return {
    epoch,
    revision: BigInt(revision),
    time: toTimestamp(event.time),
    type: NodeEventType[event.type],
    node: wireNode(event.node, audience),
    runId: provisioned?.runId ?? '',
    configurationDigest: bytes(provisioned?.configurationDigest ?? ''),
    serviceProblems: toWireServiceProblems(provisioned?.serviceProblems),
    newcomer: event.type === 'CONFLICT' ? wireNode(event.newcomer) : undefined,
    startedAt: event.node.activationFailure ? optionalTimestamp(startedAt) : undefined,
  };
}

/** Serialises an event as a WatchNodesResponse. */
export function encodeEvent(stream: EventStream, revision: number, event: NodeEvent): Buffer {
  return encodeMessage({ $case: 'event', value: wireEvent(stream, revision, event) });
}

/** Serialises the WatchNodesResponse that marks a watch as complete up to `position`. */
export function encodeSynced(position: Position, intervalMs: number): Buffer {
  const { epoch, revision } = position;
  return encodeMessage({
    $case: 'synced',
    value: { position: { epoch, revision: BigInt(revision) }, interval: toDuration(intervalMs) },
  });
}

function encodeMessage(message: NonNullable<WatchNodesResponse['message']>): Buffer {
  const { buffer, byteOffset, length } = WatchNodesResponse.encode({ message }).finish();
  // Do not copy: the copy would come from Node's shared buffer pool, and caching it would retain the whole pool.
  return Buffer.from(buffer, byteOffset, length);
}

/** Does not validate: a watch ignores a position with another epoch or an unknown revision. */
export function domainPosition(position: WirePosition | undefined): Position | undefined {
  return position && { epoch: position.epoch, revision: Number(position.revision) };
}

/** An unset filter selects every node. */
export function domainFilter(filter: WireFilter | undefined): NodeFilter {
  return filter === undefined ? everyNode : newFilter(filter.components, filter.labels);
}

function bytes(hex: string): Buffer {
  return hex === '' ? emptyBuffer : Buffer.from(hex, 'hex');
}
