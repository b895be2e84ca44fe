// Validates discovery events and converts them from wire to domain types.

import {
  NodeEventType,
  type NodeEvent as WireEvent,
  NodeSource as WireSource,
} from '../../../../shared/gen/slipway/discovery/v1/discovery.ts';
import type { CheckIn as WireCheckIn } from '../../../../shared/gen/slipway/discovery/v1/registry.ts';
import {
  fromWireDigest,
  fromWireInstallation,
  fromWireServiceProblems,
} from '../../../../shared/grpc/installation.ts';
import { fromDuration } from '../../../../shared/grpc/time.ts';
import {
  maxActivationMessageBytes,
  rollbackFailedPrefix,
} from '../../../../shared/model/activation-failure.ts';
import type { CheckIn } from '../../../../shared/model/check-in.ts';
import { parseBootId, parseIdentity, parseRunId } from '../../../../shared/model/identity.ts';
import { callHomePort } from '../../../../shared/model/route.ts';
import { parseHostPort, parseIp } from '../../../../shared/net/addresses.ts';
import { clip, quote } from '../../../../shared/text.ts';
import { parseFingerprint } from '../../../../shared/trust/node-key.ts';
import { activationCauseOf } from '../../model/message-causes.ts';
import type { NodeEvent, SightedNode, Sighting } from '../../model/node-event.ts';

/** A discovery event failed validation. The message describes the problem. */
export class InvalidEventError extends Error {
  override readonly name = 'InvalidEventError';
}

/**
 * @param discovery the configured address of the service that sent the event
 * @param discoveryAddress the IP address and port of the instance that sent it
 * @throws InvalidEventError
 */
export function toNodeEvent(event: WireEvent, discovery: string, discoveryAddress?: string): NodeEvent {
  const node = toNode(event, discovery, discoveryAddress);
  switch (event.type) {
    case NodeEventType.STARTUP:
      return { type: 'STARTUP', node, ...activationFailureOf(event) };
    case NodeEventType.SIGHTED:
      return { type: 'SIGHTED', node, ...activationFailureOf(event) };
    case NodeEventType.UPGRADED:
      return { type: 'UPGRADED', node, ...activationFailureOf(event) };
    case NodeEventType.SHUTDOWN:
      return { type: 'SHUTDOWN', node };
    case NodeEventType.EXPIRED:
      return { type: 'EXPIRED', node };
    case NodeEventType.PROVISIONED:
    case NodeEventType.CHECKED_IN: {
      const updateFailure = activationFailureOf(event).activationFailure;
      return {
        type: 'PROVISIONED',
        node,
        ...(event.type === NodeEventType.CHECKED_IN && { isCheckIn: true }),
        ...(updateFailure && { updateFailure, discoveryStartedAt: event.startedAt?.getTime() }),
        serviceProblems: fromWireServiceProblems(event.serviceProblems),
        at: event.time?.getTime() || undefined,
        runId: parseRunId(event.runId),
        configurationDigest: event.configurationDigest.length === 32 ? hex(event.configurationDigest) : '',
      };
    }
    case NodeEventType.CONFLICT:
      return {
        type: 'CONFLICT',
        node,
        newcomerAddress: event.newcomer?.address ?? '',
        newcomerBootId: parseBootId(event.newcomer?.bootId ?? ''),
        newcomerKey: parseFingerprint(event.newcomer?.nodeKey ?? ''),
        ...(event.newcomer?.enrolled && { isNewcomerEnrolled: true }),
      };
    default:
      throw new InvalidEventError(`unknown event type ${event.type}`);
  }
}

/** Drops a failure that has no valid run ID, so that the node can still be provisioned. */
function activationFailureOf({ node }: WireEvent): Pick<Sighting, 'activationFailure'> {
  const failure = node?.activationFailure;
  const runId = failure && parseRunId(failure.runId);
  if (failure === undefined || runId === undefined) return {};
  const cause = failure.rollbackFailed
    ? 'ROLLBACK_FAILED'
    : activationCauseOf(failure.message, failure.cause);
  // A stored record's cause is read from its message, which another implementation of the agent may word differently.
  const needsPrefix = cause === 'ROLLBACK_FAILED' && activationCauseOf(failure.message) !== cause;
  const message = needsPrefix ? rollbackFailedPrefix + failure.message : failure.message;
  const masked = failure.secretsMasked && { secretsMasked: true };
  return {
    activationFailure: { runId, cause, message: clip(message, maxActivationMessageBytes), ...masked },
  };
}

function toNode({ node, epoch }: WireEvent, discovery: string, discoveryAddress?: string): SightedNode {
  if (node === undefined) throw new InvalidEventError('the event has no node');
  const identity = parseIdentity(node.identity);
  if (identity === undefined) throw new InvalidEventError(`${quote(node.identity)} is not a valid identity`);
  const bootId = parseBootId(node.bootId);
  if (bootId === undefined) throw new InvalidEventError(`${quote(node.bootId)} is not a valid boot ID`);
  if (!isIpAndPort(node.address, node.callHome === true)) {
    throw new InvalidEventError(`${quote(node.address)} is not an IP address and port`);
  }
  const { latestAddress, unacknowledgedSequence, certificateSha256: hash } = node;
  if (hash.length !== 0 && hash.length !== 32) {
    throw new InvalidEventError(`certificate_sha256 has ${hash.length} bytes, not 32`);
  }
  return {
    identity,
    bootId,
    address: node.address,
    ...(latestAddress !== undefined && isIpAndPort(latestAddress, true) && { latestAddress }),
    certificateSha256: hex(hash),
    source: node.source === WireSource.PROBED ? 'PROBED' : 'REPORTED',
    discovery,
    ...(discoveryAddress !== undefined && { discoveryAddress }),
    epoch,
    ...(node.nodeKey !== undefined && { nodeKey: parseFingerprint(node.nodeKey), enrolled: node.enrolled }),
    ...(node.checkIn && { checkIn: toCheckIn(node.checkIn) }),
    ...(node.checkInInterval && { checkInIntervalMs: fromDuration(node.checkInInterval) }),
    ...(unacknowledgedSequence !== undefined && { unacknowledgedSequence }),
    ...(node.ephemeralToken && { hasEphemeralToken: true }),
    reported: { version: node.version, labels: node.labels },
  };
}

function toCheckIn({ updateRunId, trustedCas, ...rest }: WireCheckIn): CheckIn {
  const isHash = (text: string) => /^[0-9a-f]{64}$/.test(text);
  return {
    ...rest,
    updateRunId: parseRunId(updateRunId),
    trustedCas: trustedCas.slice(0, 8).filter(isHash),
    installationDigest: fromWireDigest(rest.installationDigest),
    installation: fromWireInstallation(rest.installation),
    factsDigest: fromWireDigest(rest.factsDigest),
  };
}

function isIpAndPort(address: string, callsHome: boolean): boolean {
  try {
    const { host, port } = parseHostPort(address);
    return (port === callHomePort) === callsHome && parseIp(host) !== undefined;
  } catch {
    return false;
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
